// Mirrors and live queries for components that are rendered on a server.
import type { Mirror, _Snapshot } from "./mirror.js";
import { sleep } from "./time.js";
import { SyncshError, _isRefusal } from "./values.js";
import { type _Visitor, _otherVisitor } from "./visitor.js";

// Milliseconds between attempts to open a mirror: during an outage, at most while the login is refused, and while
// somebody else is logged in, which makes each attempt a whole load.
const _REOPEN = 1000;
const _REOPEN_REFUSED = 5000;
const _REOPEN_OTHER = 30_000;

/**
 * A mirror that is open only while it has subscribers, from Cluster.store(). Its three functions are for
 * useSyncExternalStore.
 *
 * Until its last subscriber leaves, it stays with the first visitor for whom it has loaded. While they are not logged
 * in, it has the initial value and an error.
 */
export class Store<T> {
  #open: () => Promise<Mirror<T>>;
  #visitor: _Visitor;
  #initial: _Snapshot<T>;
  #last: _Snapshot<T>; // shown while there is no mirror
  #mirror: Mirror<T> | undefined;
  #listeners = new globalThis.Set<() => void>();
  #stop = new AbortController();
  #hide: (() => void) | undefined; // undoes _Visitor.show()

  /** @internal */
  constructor(initial: T, open: () => Promise<Mirror<T>>, visitor: _Visitor) {
    this.#open = open;
    this.#visitor = visitor;
    this.#initial = this.#last = { value: initial, error: undefined };
  }

  /** Calls a listener whenever getSnapshot() may have changed. Returns an unsubscribe function. */
  subscribe = (listener: () => void): (() => void) => {
    const own = () => listener(); // distinct from another subscription of the same listener
    if (this.#listeners.add(own).size === 1) void this.#follow((this.#stop = new AbortController()).signal);
    return () => {
      if (!this.#listeners.delete(own) || this.#listeners.size > 0) return;
      this.#last = this.#initial; // the next subscriber may be another visitor's
      this.#hide?.();
      this.#hide = undefined;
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
    let owner: string | undefined;
    for (let refusals = 0; !stop.aborted;) {
      const mirror = await this.#open().catch((error) =>
        error instanceof SyncshError ? error : Promise.reject(error),
      );
      let error: SyncshError;
      let pause = _REOPEN;
      if (mirror instanceof SyncshError) {
        error = mirror;
      } else if (stop.aborted || (owner ??= mirror._visitor) !== mirror._visitor) {
        mirror.close();
        [error, pause] = [new SyncshError(_otherVisitor()), _REOPEN_OTHER];
      } else {
        refusals = 0;
        this.#hide ??= this.#visitor.show(owner);
        error = await this.#show(mirror);
        if (!_isRefusal(error)) return; // the mirror keeps its last value
        mirror.close();
      }
      if (stop.aborted) return;
      this.#mirror = undefined;
      this.#last = { value: this.#initial.value, error };
      this.#notify();
      if (_isRefusal(error)) pause = Math.max(pause, Math.min(_REOPEN * ++refusals, _REOPEN_REFUSED));
      else if (error.status < 503) return;
      const wake = new AbortController();
      this.#visitor.abortOnChange(wake);
      await sleep(pause, stop, wake.signal);
      wake.abort();
    }
  }

  /** Shows a mirror. Resolves to the error that ends it. */
  #show(mirror: Mirror<T>): Promise<SyncshError> {
    mirror._assume(this.#initial.value);
    this.#mirror = mirror;
    mirror.subscribe(() => this.#notify());
    this.#notify();
    return mirror._ended();
  }

  #notify() {
    for (const listener of this.#listeners) queueMicrotask(() => this.#listeners.has(listener) && listener());
  }
}
