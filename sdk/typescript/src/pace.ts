// How much to send, and how late. A call that is in flight at its deadline has an unknown outcome, whereas one that is
// still waiting fails with no effect.
import { now } from "./time.js";

const _WINDOW_MIN = 64 << 10;
const _WINDOW_MAX = 32 << 20;
const _WINDOW_TIME = 1000; // milliseconds' worth of bytes that may be unanswered, besides the network's latency
const _WINDOW_GROWTH = 4; // the window grows to at most this multiple of a batch that has been measured
const _BATCH_SIZE_MAX = 1 << 20; // nginx's default limit
const _RESERVE_FACTOR = 1.5; // times the duration of the last batch; see reserve()
const _RESERVE_OVERLOADED = 1000;
const _RESERVE_MAX = 2000;
const _OVERLOAD_LASTS = 5000; // milliseconds after the last refusal

/** What a dispatcher has learned from its batches. */
export class _Pace {
  /** Bytes that may be unanswered. More would wait in buffers, where no node sees their deadline. */
  window = _WINDOW_MIN;
  /** Bytes that one request may have. */
  batchSizeMax = _BATCH_SIZE_MAX;
  #latency = Infinity; // milliseconds that the quickest batch took
  #took = 0; // milliseconds that the last batch took
  #overloadedAt = -Infinity;

  /** Records a batch that needed no retry. Others may have shared the link, so the window errs on the small side. */
  measure(size: number, took: number, timeout: number) {
    this.#took = took;
    this.#latency = Math.min(this.#latency, took);
    const allowed = this.#latency + Math.min(_WINDOW_TIME, timeout / 4);
    const fitting = (size * allowed) / Math.max(took, 1);
    if (fitting >= size) {
      const grown = Math.min(fitting, _WINDOW_GROWTH * size, _WINDOW_MAX);
      this.window = Math.max(this.window, grown);
    } else if (size > _WINDOW_MIN / 2) {
      // A smaller batch says nothing of the link.
      const shrunk = Math.max(fitting, _WINDOW_MIN);
      this.window = Math.min(this.window, shrunk);
    }
  }

  /** Whether the network does not explain so many milliseconds. Before the first batch, it explains none. */
  isSlow(took: number): boolean {
    return took > (this.#latency === Infinity ? 0 : this.#latency);
  }

  /** Records that a request got no response, perhaps because too much was in flight. */
  lost() {
    this.window = _WINDOW_MIN;
  }

  /** Records that a proxy has rejected a batch of so many bytes as too large. */
  tooLarge(size: number) {
    this.batchSizeMax = Math.min(this.batchSizeMax, size / 2);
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
    return Math.min(Math.max(_RESERVE_FACTOR * this.#took, least), _RESERVE_MAX, timeout / 2);
  }
}
