// Batching and ordering of concurrent calls.
import { type _Call, type _Kind, _Lane, bytes } from "./lane.js";
import type { _Nodes } from "./nodes.js";
import { after } from "./time.js";

const LINES = 1024; // calls per batch: a session's window
const _STALL = 50; // milliseconds for which a batch in flight delays the next one
const _LANES = 32; // batches in flight; each has a connection and a session

/** Stands for a call's object and user. The calls that have one such subject keep their order. */
function subjectOf({ object, acting }: _Call): string {
  return acting === undefined ? object : `${object}\0${acting}`;
}

/**
 * Gathers calls into batches, and gives these to lanes.
 *
 * Normally one batch is in flight, and what is called meanwhile forms the next. A batch that takes longer than _STALL is left to
 * its lane, and other calls continue on another. Only those wait that must follow one of its calls, or that would be refused like
 * one of them.
 *
 * A batch acts for one user. If calls for others are waiting, it is left to its lane at once, so that users don't take turns.
 */
export class _Dispatcher {
  #newLane: () => _Lane;
  #waiting: (_Call | { passable: boolean })[] = [];
  #parked: _Call[] = []; // taken from #waiting because of the next two, or of their user
  #refused = new globalThis.Set<unknown>(); // objects whose calls are being retried
  #busy = new globalThis.Set<unknown>(); // subjects and callers whose ordered calls are in flight or parked
  #stalled = new globalThis.Set<_Call[]>();
  #idle: _Lane[] = [];
  #sizeMax = 1 << 20;
  #running = false;

  constructor(nodes: _Nodes, kind: _Kind) {
    this.#newLane = () => new _Lane(nodes, kind);
  }

  add(call: _Call) {
    this.#waiting.push(call);
    void this.#run();
  }

  /** Makes later calls wait until a promise has settled. */
  barrier(promise: Promise<unknown>) {
    const barrier = { passable: false };
    this.#waiting.push(barrier);
    void Promise.allSettled([promise]).then(() => {
      barrier.passable = true;
      return this.#run();
    });
  }

  async #run() {
    if (this.#running) return;
    this.#running = true;
    await null; // for what else is called now
    while (this.#stalled.size < _LANES) {
      const { calls, passedOver } = this.#batch();
      if (calls.length === 0) break;
      await this.#dispatch(calls, passedOver);
    }
    this.#running = false;
  }

  /** Takes the next batch. passedOver: it has parked calls only because they act for another user. */
  #batch(): { calls: _Call[]; passedOver: boolean } {
    const calls: _Call[] = [];
    let taken = 0, size = 0, others = 0;
    for (const c of this.#waiting) {
      if ("passable" in c) {
        if (!c.passable) break;
      } else if (c.ended) {
        // Its deadline has passed.
      } else if (this.#refused.has(c.object)) {
        this.#parked.push(c);
      } else if (this.#busy.has(subjectOf(c)) || this.#busy.has(c.caller)) {
        this.#park(c);
      } else if (calls.length > 0 && c.acting !== calls[0]!.acting) {
        if (others === LINES) break; // enough to keep all lanes busy
        others++;
        this.#park(c);
      } else {
        size += bytes(c);
        if (calls.length === LINES || (calls.length > 0 && size > this.#sizeMax)) break;
        calls.push(c);
      }
      taken++;
    }
    this.#waiting.splice(0, taken);
    return { calls, passedOver: others > 0 };
  }

  /** Sets a call aside, and with it those that must follow it. */
  #park(c: _Call) {
    this.#parked.push(c);
    if (c.caller) this.#busy.add(subjectOf(c)).add(c.caller);
  }

  /** Sends a batch. Resolves when it has ended or stalled, which it does at once if others are waiting. */
  #dispatch(calls: _Call[], othersWait: boolean): Promise<void> {
    const lane = this.#idle.pop() ?? this.#newLane();
    return new Promise((resolve) => {
      const stall = () => {
        this.#stalled.add(calls);
        this.#reconsider();
        resolve();
      };
      const timer = othersWait ? undefined : after(_STALL, stall);
      if (othersWait) stall();
      void lane.send(calls, () => this.#stalled.has(calls) && this.#reconsider()).finally(() => {
        clearTimeout(timer);
        this.#idle.push(lane);
        this.#sizeMax = Math.min(this.#sizeMax, lane.sizeMax);
        if (this.#stalled.delete(calls)) this.#reconsider();
        resolve();
      });
    });
  }

  /** Works out anew which calls must wait for stalled batches. */
  #reconsider() {
    this.#refused.clear();
    this.#busy.clear();
    for (const c of [...this.#stalled].flat().filter((c) => !c.ended)) {
      if (c.last && (c.caller || c.last.code === "overloaded")) this.#refused.add(c.object);
      else if (c.caller) this.#busy.add(subjectOf(c)).add(c.caller);
    }
    this.#waiting = [...this.#parked, ...this.#waiting];
    this.#parked = [];
    void this.#run();
  }
}
