// How much to send, and how late. A call that is in flight at its deadline has an unknown outcome, whereas one that is
// still waiting fails with no effect.
import { now } from "./time.js";

const _WINDOW_MIN = 64 << 10,
  _WINDOW_MAX = 32 << 20;
const _WINDOW_TIME = 1000; // milliseconds' worth of bytes that may be unanswered, besides the network's latency
const _RESERVE_MAX = 2000,
  _RESERVE_OVERLOADED = 1000; // see reserve()
const _OVERLOAD_LASTS = 5000; // milliseconds after the last refusal

/** What a dispatcher has learned from its batches. */
export class _Pace {
  /** Bytes that may be unanswered. More would wait in buffers, where no node sees their deadline. */
  window = _WINDOW_MIN;
  #latency = Infinity; // milliseconds that the quickest batch took
  #took = 0; // milliseconds that the last batch took
  #overloadedAt = -Infinity;

  /** Records a batch that needed no retry. Others may have shared the link, so the window errs on the small side. */
  measure(size: number, took: number, timeout: number) {
    this.#took = took;
    this.#latency = Math.min(this.#latency, took);
    const fitting = (size * (this.#latency + Math.min(_WINDOW_TIME, timeout / 4))) / Math.max(took, 1);
    if (fitting >= size) this.window = Math.min(Math.max(this.window, Math.min(fitting, 4 * size)), _WINDOW_MAX);
    // A small batch says nothing of the link.
    else if (size > _WINDOW_MIN / 2) this.window = Math.max(Math.min(this.window, fitting), _WINDOW_MIN);
  }

  /** Whether the network does not explain so many milliseconds. Before the first batch, it explains none. */
  isSlow(took: number): boolean {
    return took > (this.#latency === Infinity ? 0 : this.#latency);
  }

  /** Records that a request got no response, perhaps because too much was in flight. */
  lost() {
    this.window = _WINDOW_MIN;
  }

  /** Records that the cluster has refused a call as overloaded. */
  overloaded() {
    this.#overloadedAt = now();
  }

  /**
   * Milliseconds that a call must have left to be worth sending. An overloaded leader would only refuse one that is
   * nearly due.
   */
  reserve(timeout: number): number {
    const least = now() - this.#overloadedAt < _OVERLOAD_LASTS ? _RESERVE_OVERLOADED : 0;
    return Math.min(Math.max(1.5 * this.#took, least), _RESERVE_MAX, timeout / 2);
  }
}
