// Batching and ordering of concurrent calls.
import { type _Call, type _Kind, _Lane, bytes } from "./lane.js";
import type { _Nodes } from "./nodes.js";
import { _Pace } from "./pace.js";
import { after, now } from "./time.js";

const LINES = 1024; // calls per batch: a session's window
const _STALL = 50; // milliseconds for which a batch in flight delays the next one
const _LANES = 32; // batches in flight; each has a connection and a session
const _SMALL = 4 << 10; // bytes that a batch may have even if the window is full
const _SLOW_MAX = 8; // objects that get batches of their own
const _OLD_NODES = 60_000; // milliseconds for which batches act for one user each, after a node has required that

/** Stands for a call's object and user. The calls that have one such subject keep their order. */
function subjectOf({ object, acting }: _Call): string {
  return acting === undefined ? object : `${object}\0${acting}`;
}

/**
 * Gathers calls into batches, and gives these to lanes.
 *
 * Normally one batch is in flight, and what is called meanwhile forms the next. A batch that takes longer than _STALL
 * is left to its lane, and other calls continue on another. Only those wait that must follow one of its calls, or that
 * would be refused like one of them, or that the link has no room for.
 *
 * A node runs a batch's calls in order. So an object whose last batch was slow shares its next one only with the same
 * callers. If that passes over other calls, the batch is left to its lane at once.
 */
export class _Dispatcher {
  #newLane: () => _Lane;
  #waiting: (_Call | { passable: boolean })[] = [];
  #parked: _Call[] = []; // taken from #waiting because of the next three, or because they don't fit a batch
  #refused = new globalThis.Set<unknown>(); // objects whose calls are being retried
  #busy = new globalThis.Set<unknown>(); // subjects and callers whose ordered calls are in flight or parked
  #crowding = new globalThis.Set<string>(); // once half the lanes have stalled, their objects: the rest are for others
  #stalled = new globalThis.Set<_Call[]>();
  #unanswered = 0; // bytes in stalled batches
  #slow: string[] = []; // objects, the latest last
  #oneUserUntil = 0;
  #pace = new _Pace();
  #idle: _Lane[] = [];
  #sizeMax = 1 << 20;
  #running = false;

  constructor(nodes: _Nodes, kind: _Kind) {
    this.#newLane = () => new _Lane(nodes, kind, this.#pace);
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
      const { calls, size, passedOver } = this.#batch();
      if (calls.length === 0) break;
      await this.#dispatch(calls, size, passedOver);
    }
    this.#running = false;
  }

  /** Takes the next batch. passedOver: it has parked calls only because they belong in another. */
  #batch(): { calls: _Call[]; size: number; passedOver: boolean } {
    const calls: _Call[] = [],
      callers = new globalThis.Set<unknown>(),
      { window } = this.#pace,
      oneUser = now() < this.#oneUserUntil;
    let taken = 0,
      size = 0,
      others = 0,
      room = Math.min(this.#sizeMax, Math.max(window - this.#unanswered, _SMALL));
    for (const c of this.#waiting) {
      const first = calls[0];
      if ("passable" in c) {
        if (!c.passable) break;
      } else if (c.ended) {
        // Its deadline has passed.
      } else if (this.#refused.has(c.object)) {
        this.#parked.push(c);
      } else if (this.#busy.has(subjectOf(c)) || this.#busy.has(c.caller) || this.#crowding.has(c.object)) {
        this.#park(c);
      } else if (
        first &&
        ((oneUser && c.acting !== first.acting) || (!callers.has(c.caller) && this.#keptApart(c, first)))
      ) {
        if (others === LINES) break; // enough to keep all lanes busy
        others++;
        this.#park(c);
      } else {
        const more = bytes(c);
        if (first && (calls.length === LINES || size + more > room)) break;
        if (more > room && this.#unanswered > window / 2) {
          this.#park(c);
          room = _SMALL; // so that it is not overtaken forever
        } else {
          size += more;
          calls.push(c);
          if (c.caller) callers.add(c.caller);
        }
      }
      taken++;
    }
    this.#waiting.splice(0, taken);
    return { calls, size, passedOver: others > 0 };
  }

  #keptApart(a: _Call, b: _Call): boolean {
    return a.object !== b.object && (this.#slow.includes(a.object) || this.#slow.includes(b.object));
  }

  /** Sets a call aside, and with it those that must follow it. */
  #park(c: _Call) {
    this.#parked.push(c);
    if (c.caller) this.#busy.add(subjectOf(c)).add(c.caller);
  }

  /** Sends a batch. Resolves when it has ended or stalled, which it does at once if others are waiting. */
  #dispatch(calls: _Call[], size: number, othersWait: boolean): Promise<void> {
    const lane = this.#idle.pop() ?? this.#newLane(),
      began = now();
    return new Promise((resolve) => {
      const stall = () => {
        this.#stalled.add(calls);
        this.#reconsider();
        resolve();
      };
      const timer = othersWait ? undefined : after(_STALL, stall);
      if (othersWait) stall();
      void lane
        .send(calls, () => this.#stalled.has(calls) && this.#reconsider())
        .finally(() => {
          clearTimeout(timer);
          this.#idle.push(lane);
          this.#sizeMax = Math.min(this.#sizeMax, lane.sizeMax);
          this.#learn(calls, size, now() - began);
          const left = calls.filter((c) => !c.ended);
          if (left.length > 0) this.#oneUserUntil = now() + _OLD_NODES;
          this.#parked.unshift(...left);
          if (this.#stalled.delete(calls) || left.length > 0) this.#reconsider();
          resolve();
        });
    });
  }

  /** Records how long a batch has taken. */
  #learn(calls: _Call[], size: number, took: number) {
    const slow = this.#pace.isSlow(took - _STALL) || calls.some((c) => c.last?.code === "overloaded");
    const sent = calls.some((c) => c.inFlight); // that stays set when a call succeeds
    if (sent && !calls.some((c) => c.last)) this.#pace.measure(size, took, calls[0]!.timeout);
    if (!slow && this.#slow.length === 0) return;
    const objects = new globalThis.Set(calls.map((c) => c.object));
    this.#slow = this.#slow.filter((object) => !objects.has(object));
    if (slow && objects.size <= _SLOW_MAX) this.#slow = [...this.#slow, ...objects].slice(-_SLOW_MAX);
  }

  /** Works out anew which calls must wait for stalled batches. */
  #reconsider() {
    this.#refused.clear();
    this.#busy.clear();
    this.#crowding.clear();
    this.#unanswered = 0;
    for (const c of [...this.#stalled].flat().filter((c) => !c.ended)) {
      if (!c.last || c.maybe) this.#unanswered += bytes(c);
      if (this.#stalled.size >= _LANES / 2) this.#crowding.add(c.object);
      if (c.last && (c.caller || c.last.code === "overloaded")) this.#refused.add(c.object);
      else if (c.caller) this.#busy.add(subjectOf(c)).add(c.caller);
    }
    this.#waiting = [...this.#parked, ...this.#waiting];
    this.#parked = [];
    void this.#run();
  }
}
