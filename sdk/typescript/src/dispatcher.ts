// Batching of concurrent calls.
import type { _Call, _Kind } from "./call.js";
import { _Lane } from "./lane.js";
import type { _Nodes } from "./nodes.js";
import { type _Batch, _Barrier, _Order } from "./order.js";
import { _Pace } from "./pace.js";
import { after, now } from "./time.js";

const _STALL = 50; // milliseconds for which a batch in flight delays the next one
const _LANES = 32; // batches in flight; each has a connection and a session
const _LANES_CROWDED = _LANES / 2; // once so many have stalled, the rest are for other objects

/**
 * Gathers calls into batches, and gives these to lanes.
 *
 * Normally one batch is in flight, and what is called meanwhile forms the next. A batch that takes longer than _STALL
 * is left to its lane, and other calls continue on another. So is one that has passed over other calls, at once.
 */
export class _Dispatcher {
  #nodes: _Nodes;
  #kind: _Kind;
  #pace = new _Pace();
  #order: _Order;
  #stalled = new globalThis.Set<_Batch>();
  #idle: _Lane[] = [];
  #running = false;

  constructor(nodes: _Nodes, kind: _Kind) {
    this.#nodes = nodes;
    this.#kind = kind;
    this.#order = new _Order(this.#pace);
  }

  add(call: _Call) {
    this.#order.add(call);
    void this.#run();
  }

  /** Makes later calls wait until a promise has settled. */
  barrier(promise: Promise<unknown>) {
    const barrier = new _Barrier();
    this.#order.add(barrier);
    void Promise.allSettled([promise]).then(() => {
      barrier.open = true;
      return this.#run();
    });
  }

  /** Sends batches until no call may be sent. */
  async #run() {
    if (this.#running) return;
    this.#running = true;
    await null; // the running code may make further calls for the same batch
    while (this.#stalled.size < _LANES) {
      const batch = this.#order.take();
      if (batch.calls.length === 0) break;
      await this.#dispatch(batch);
    }
    this.#running = false;
  }

  /** Sends a batch. Resolves when it has finished or stalled. */
  async #dispatch(batch: _Batch) {
    const finished = this.#send(batch);
    if (batch.passedOver > 0) return this.#stall(batch);
    await new Promise<void>((resolve) => {
      const timer = after(_STALL, () => {
        this.#stall(batch);
        resolve();
      });
      void finished.finally(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /** Leaves a batch to its lane. */
  #stall(batch: _Batch) {
    this.#stalled.add(batch);
    this.#reconsider();
  }

  async #send(batch: _Batch) {
    const lane = this.#idle.pop() ?? new _Lane(this.#nodes, this.#kind, this.#pace);
    const began = now();
    const rejected = await lane.send(batch.calls, () => {
      if (this.#stalled.has(batch)) this.#reconsider();
    });
    this.#idle.push(lane);

    const hadStalled = this.#stalled.delete(batch);
    if (rejected.length > 0) {
      this.#order.putBack(rejected);
    } else {
      this.#learnSpeed(batch, now() - began);
    }
    if (hadStalled || rejected.length > 0) this.#reconsider();
  }

  #learnSpeed({ calls, size }: _Batch, took: number) {
    const overloaded = calls.some((call) => call.lastProblem?.code === "overloaded");
    this.#order.noteSpeed(calls, { slow: overloaded || this.#pace.isSlow(took - _STALL) });

    const retried = calls.some((call) => call.lastProblem);
    const sent = calls.some((call) => call.sent);
    if (sent && !retried) this.#pace.measure(size, took, calls[0]!.timeout);
  }

  /** Works out anew which calls must wait for stalled batches, and sends the others. */
  #reconsider() {
    const pending = [...this.#stalled].flatMap((batch) => batch.calls).filter((call) => !call.ended);
    this.#order.reconsider(pending, { crowded: this.#stalled.size >= _LANES_CROWDED });
    void this.#run();
  }
}
