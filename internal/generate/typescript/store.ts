// Mirrors and live queries for components that are rendered on a server.
import type { _Mirror, _Snapshot } from "./mirror.js";
import { sleep } from "./time.js";
import { SyncshError } from "./values.js";

const _REOPEN = 1000; // milliseconds between attempts to open a mirror during an outage

/** A mirror that is open only while it has subscribers, from Cluster.store(). Its three functions are for useSyncExternalStore. */
export class _Store<T> {
  #open: () => Promise<_Mirror<T>>;
  #initial: _Snapshot<T>;
  #last: _Snapshot<T>; // shown while there is no mirror
  #mirror: _Mirror<T> | undefined;
  #listeners = new globalThis.Set<() => void>();
  #stop = new AbortController();

  /** @internal */
  constructor(initial: T, open: () => Promise<_Mirror<T>>) {
    this.#open = open;
    this.#initial = this.#last = { value: initial, error: undefined };
  }

  /** Calls a listener whenever getSnapshot() may have changed. Returns an unsubscribe function. */
  subscribe = (listener: () => void): (() => void) => {
    const own = () => listener(); // distinct from another subscription of the same listener
    if (this.#listeners.add(own).size === 1) void this.#follow((this.#stop = new AbortController()).signal);
    return () => {
      if (!this.#listeners.delete(own) || this.#listeners.size > 0) return;
      this.#last = this.getSnapshot();
      this.#stop.abort();
      this.#mirror?.close();
      this.#mirror = undefined;
    };
  };

  /** Like a mirror's. Until that has loaded, the value is the initial one. */
  getSnapshot = (): _Snapshot<T> => this.#mirror?.getSnapshot() ?? this.#last;

  /** Always the initial value, so that the browser's first rendering matches the server's. */
  getServerSnapshot = (): _Snapshot<T> => this.#initial;

  async #follow(stop: AbortSignal) {
    while (!stop.aborted) {
      try {
        const mirror = await this.#open();
        if (stop.aborted) return mirror.close();
        mirror._assume(this.#last.value);
        this.#mirror = mirror;
        mirror.subscribe(() => this.#notify());
        return this.#notify();
      } catch (error) {
        if (!(error instanceof SyncshError)) throw error;
        if (stop.aborted) return;
        this.#last = { value: this.#last.value, error };
        this.#notify();
        if (error.status < 503) return;
      }
      await sleep(_REOPEN, stop);
    }
  }

  #notify() {
    for (const listener of this.#listeners) queueMicrotask(() => this.#listeners.has(listener) && listener());
  }
}
