// Renewals of leases, which can afford neither to wait for a frozen node nor to give up on a slow one.
import type { _Call } from "./call.js";
import { _Lane } from "./lane.js";
import type { _Nodes } from "./nodes.js";
import { _Pace } from "./pace.js";
import { sleep } from "./time.js";

const _RENEWALS = 3; // requests in flight for one renewal

/**
 * Sends a renewal, which waits for no other call. If its node is silent, the request stays open while another goes to
 * the next node. The first response counts.
 */
export async function _sendRenewal(nodes: _Nodes, call: _Call): Promise<void> {
  const ended = new AbortController();
  void call.answer.then(() => ended.abort());
  const interval = Math.min(nodes.firstTry(call.timeout), call.timeout / _RENEWALS);
  for (let requests = 1; ; requests++) {
    const node = nodes.current;
    const lane = new _Lane(nodes, "renewal", new _Pace(), ended.signal);
    void lane.send([call]);
    if (requests === _RENEWALS) return;
    await sleep(interval, ended.signal);
    if (call.ended) return;
    nodes.leave(node);
  }
}
