// Which of the waiting calls may be sent next.
import { type _Call, sizeOf } from "./call.js";
import type { _Pace } from "./pace.js";

const _BATCH_CALLS_MAX = 1024; // a session's window
const _PASSED_OVER_MAX = 1024; // calls that one batch passes over: enough to keep all lanes busy
const _SMALL_BATCH = 4 << 10; // bytes that a batch may have even if the window is full
const _SLOW_MAX = 8; // objects that get batches of their own

/** Calls that are sent in one request. */
export class _Batch {
  readonly calls: _Call[] = [];
  /** In bytes. */
  size = 0;
  /** The bytes that it may have, unless it has only one call. */
  sizeMax: number;
  /** How many calls were parked only because they belong in another batch. */
  passedOver = 0;
  #callers = new globalThis.Set<object>();

  constructor(sizeMax: number) {
    this.sizeMax = sizeMax;
  }

  add(call: _Call, size: number) {
    this.calls.push(call);
    this.size += size;
    if (call.caller) this.#callers.add(call.caller);
  }

  /** Whether it has a call of the same caller, which this one must follow anyway. */
  hasCallerOf(call: _Call): boolean {
    return call.caller !== undefined && this.#callers.has(call.caller);
  }
}

/** The calls after it wait until it is open. */
export class _Barrier {
  open = false;
}

/**
 * Calls that wait to be sent, first come first served.
 *
 * While batches are stalled, later calls overtake them. Only those are parked that must follow a stalled or parked
 * call, that would be refused like a stalled one, or that the link has no room for.
 *
 * A node runs a batch's calls in order. So an object whose last batch was slow shares its next one only with the same
 * callers.
 */
export class _Order {
  #pace: _Pace;
  #ready: (_Call | _Barrier)[] = [];
  #parked: _Call[] = []; // set aside until reconsider()
  #refused = new globalThis.Set<string>(); // objects whose calls are being retried
  #busy = new globalThis.Set<unknown>(); // subjects and callers whose ordered calls are in flight or parked
  #crowding = new globalThis.Set<string>(); // objects that may take no more lanes
  #unanswered = 0; // bytes in stalled batches
  #slow: string[] = []; // objects, the latest last

  constructor(pace: _Pace) {
    this.#pace = pace;
  }

  add(item: _Call | _Barrier) {
    this.#ready.push(item);
  }

  /** Removes the next batch, which is empty if no call may be sent. */
  take(): _Batch {
    const room = Math.max(this.#pace.window - this.#unanswered, _SMALL_BATCH);
    const batch = new _Batch(Math.min(room, this.#pace.batchSizeMax));
    let taken = 0;
    for (const item of this.#ready) {
      const passed = item instanceof _Barrier ? item.open : this.#place(item, batch);
      if (!passed) break;
      taken++;
    }
    this.#ready.splice(0, taken);
    return batch;
  }

  /** Adds a call to the batch, or parks it. Returns false if it has to wait for the next batch instead. */
  #place(call: _Call, batch: _Batch): boolean {
    if (call.ended) return true;
    if (this.#refused.has(call.object)) {
      this.#parked.push(call); // it will be retried, so its caller's later calls need not follow it
      return true;
    }
    if (this.#busy.has(call.subject) || this.#busy.has(call.caller) || this.#crowding.has(call.object)) {
      this.#park(call);
      return true;
    }
    if (this.#belongsElsewhere(call, batch)) {
      if (batch.passedOver === _PASSED_OVER_MAX) return false;
      batch.passedOver++;
      this.#park(call);
      return true;
    }

    const { size } = call;
    const fits = batch.size + size <= batch.sizeMax && batch.calls.length < _BATCH_CALLS_MAX;
    if (!fits && batch.calls.length > 0) return false;
    const linkIsBusy = this.#unanswered > this.#pace.window / 2;
    if (!fits && linkIsBusy) {
      this.#park(call);
      batch.sizeMax = Math.min(batch.sizeMax, _SMALL_BATCH); // so that the call is not overtaken forever
      return true;
    }
    batch.add(call, size);
    return true;
  }

  #belongsElsewhere(call: _Call, batch: _Batch): boolean {
    const [first] = batch.calls;
    if (!first) return false;
    if (call.object === first.object || batch.hasCallerOf(call)) return false;
    return this.#slow.includes(call.object) || this.#slow.includes(first.object);
  }

  /** Sets a call aside, and with it those that must follow it. */
  #park(call: _Call) {
    this.#parked.push(call);
    this.#holdFollowers(call);
  }

  #holdFollowers(call: _Call) {
    if (!call.caller) return;
    this.#busy.add(call.subject);
    this.#busy.add(call.caller);
  }

  /** Takes back the calls of a rejected batch, ahead of all others. reconsider() must follow. */
  putBack(calls: _Call[]) {
    this.#parked.unshift(...calls);
  }

  /** Records whether a batch was slow. */
  noteSpeed(calls: _Call[], { slow }: { slow: boolean }) {
    if (!slow && this.#slow.length === 0) return;
    const objects = new globalThis.Set(calls.map((call) => call.object));
    this.#slow = this.#slow.filter((object) => !objects.has(object));
    if (slow && objects.size <= _SLOW_MAX) this.#slow = [...this.#slow, ...objects].slice(-_SLOW_MAX);
  }

  /**
   * Works out anew what must be parked, given the calls that are still pending in stalled batches. crowded: the
   * remaining lanes are for other objects.
   */
  reconsider(stalled: _Call[], { crowded }: { crowded: boolean }) {
    this.#refused.clear();
    this.#busy.clear();
    this.#crowding.clear();
    for (const call of stalled) {
      if (crowded) this.#crowding.add(call.object);
      if (call.lastProblem && (call.caller || call.lastProblem.code === "overloaded")) {
        this.#refused.add(call.object);
      } else {
        this.#holdFollowers(call);
      }
    }
    this.#unanswered = sizeOf(stalled.filter((call) => !call.lastProblem || call.mayHaveHappened));
    this.#ready = [...this.#parked, ...this.#ready];
    this.#parked = [];
  }
}
