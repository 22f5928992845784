// The request for a cluster's status.
import type { _Nodes } from "./nodes.js";
import { now, sleep } from "./time.js";
import { type _Value, SyncshError, asProblem } from "./values.js";

const _STATUS_PAUSE = 50; // milliseconds between attempts; it doubles up to ten times as long

/** What `syncsh status --json` prints. */
export interface Status {
  health: "healthy" | "degraded" | "unhealthy";
  /** The leader's name; empty if no leader responds. */
  leader: string;
  term: number;
  /** How many more voters can fail without losing the quorum. */
  tolerates: number;
  nodes: { name: string; addr: string; role: string; alive: boolean; [field: string]: _Value }[];
  [field: string]: _Value;
}

/** Tries one node after another until the timeout. */
export async function _readStatus(nodes: _Nodes, timeout: number): Promise<Status> {
  const by = now() + timeout;
  const patience = nodes.firstTry(timeout);
  for (let pause = _STATUS_PAUSE; ; pause = Math.min(2 * pause, 10 * _STATUS_PAUSE)) {
    const node = nodes.current;
    try {
      return JSON.parse(await nodes.text({ method: "GET", path: "status?" }, { node, patience, by }));
    } catch (e) {
      const problem = asProblem(e);
      nodes.leave(node);
      if (problem.status < 503 || now() + pause >= by) throw new SyncshError(problem);
    }
    await sleep(pause);
  }
}
