// The client's public interface.
import { _Dispatcher } from "./dispatcher.js";
import { type _Answer, type _Call, type _Kind, _Lane } from "./lane.js";
import { _Mirror } from "./mirror.js";
import { _Nodes } from "./nodes.js";
import { type _Entries, allPages } from "./pages.js";
import { _Store } from "./store.js";
import { after, now } from "./time.js";
import { type _Value, SyncshError, encode, lost } from "./values.js";
import { type Change, type Emitted, follow, updates, urlPath } from "./watch.js";

/** The keys of a path, and optionally a mirror's options. */
type _MirrorPath = (string | number | boolean | Uint8Array | { maxStaleness?: number | null })[];

/** A client of a cluster. One per program is enough. */
export class Cluster {
  #nodes: _Nodes;
  #timeout: number;
  #writes: _Dispatcher;
  #queries: _Dispatcher;
  #caller: object | undefined; // stands for the code that is running now: its calls keep their order
  #inFlight = new globalThis.Set<Promise<_Answer>>();
  #streams = new globalThis.Set<AbortController>();
  #mirrors = new globalThis.Set<_Mirror>();

  /**
   * @param target "host:port,host:port", the line that `syncsh user add` prints, for HTTPS, or the address of `syncsh web`; by
   *   default SYNCSH_CONNECT. A browser gives the path at which its own server passes requests on, such as "/syncsh".
   * @param timeout the deadline of a call in milliseconds, including its retries
   */
  constructor(target?: string, timeout = 10_000) {
    this.#nodes = new _Nodes(target);
    this.#timeout = timeout;
    this.#writes = new _Dispatcher(this.#nodes, "write");
    this.#queries = new _Dispatcher(this.#nodes, "query");
  }

  /** Calls a replicated method exactly once. Returns its value, or a list of at least `returns` values, which is always truthy. */
  call(object: string, method: string, args: _Value[], returns = 1, timeout = this.#timeout): Promise<_Value> {
    return this.#run("write", object, [object, method, ...args], returns, timeout, this.#thisCaller());
  }

  /** Calls a read-only method. */
  query(object: string, method: string, args: _Value[], returns = 1, timeout = this.#timeout): Promise<_Value> {
    return this.#run("query", object, [object, method, ...args], returns, timeout);
  }

  /** Creates an instance of a prototype: an object with the same methods and its own state. */
  async create(object: string, prototype: string): Promise<void> {
    await this.#run("write", object, { create: object, prototype }, 0, this.#timeout, this.#thisCaller());
  }

  /** Removes an object and its state. */
  async drop(object: string): Promise<void> {
    await this.#run("write", object, { drop: object }, 0, this.#timeout, this.#thisCaller());
  }

  /**
   * Resolves to a live local copy of an object's state, or of a path in it, once it is loaded. The last argument may be
   * `{ maxStaleness }`: reads throw the code "stale" while the copy is older than this many milliseconds. Default: 10,000; null
   * for no limit.
   */
  async mirror<T = _Value>(object: string, ...path: _MirrorPath): Promise<_Mirror<T>> {
    const last = path.at(-1), options = typeof last === "object" && !(last instanceof Uint8Array) ? last : undefined;
    const { maxStaleness = 10_000 } = options ?? {}, limit = maxStaleness ?? Infinity;
    if (!(limit >= 200)) throw new globalThis.RangeError("maxStaleness must be at least 200 milliseconds, or null"); // two heartbeats
    const stop = this.#newStream(), mirror = new _Mirror<T>(this.#nodes, object, options ? path.slice(0, -1) : path, limit, this.#timeout, stop);
    this.#mirrors.add(mirror);
    stop.signal.addEventListener("abort", () => this.#mirrors.delete(mirror));
    return mirror._loaded(this.#timeout);
  }

  /**
   * Returns at once a mirror for a component that is also rendered on a server. It shows `initial` until it has loaded, and
   * connects only while it has subscribers, which it never has on the server.
   */
  store<T>(initial: T, object: string, ...path: _MirrorPath): _Store<T> {
    return new _Store(initial, () => this.mirror<T>(object, ...path));
  }

  /**
   * Watches a path in an object's state: yields its value, then its changes. Intermediate changes may be skipped, but never
   * the latest. To stop, leave the loop or call return(), which also works while the loop is waiting.
   */
  watch(object: string, ...path: _Value[]): AsyncGenerator<Change, void> {
    const url = `watch/${urlPath(object, path)}?`, stop = this.#newStream();
    return updates(follow(this.#nodes, url, "", this.#timeout, stop.signal), stop);
  }

  /**
   * Yields each event of a topic ("*" for all) once, starting now, after an event number, or after a log index. Stop it like
   * a watch. This client's later calls wait until "now" is fixed; await `ready` before calling through another client.
   */
  events(topic: string, start?: number | { fromIndex: number }): AsyncGenerator<Emitted, void> & { ready: Promise<void> } {
    const from = start && typeof start === "object" ? `from=${start.fromIndex}&` : "", stop = this.#newStream();
    const stream = follow(this.#nodes, `watch?topic=${encodeURIComponent(topic)}&${from}`, from ? "" : `${start ?? ""}`, this.#timeout, stop.signal);
    const first = (start ?? null) === null ? stream.next() : undefined, ready = Promise.resolve(first).then(() => {});
    if (first) this.#writes.barrier(ready);
    return Object.assign(updates<Emitted>(stream, stop, first), { ready });
  }

  /** Ends watches and mirrors, and waits for calls in flight. */
  async close(): Promise<void> {
    for (const stop of this.#streams) stop.abort();
    await Promise.all(this.#inFlight);
  }

  /** @internal A call of a helper: no other call has to follow it. It has the client's timeout, but at most `most` and at least `least`. */
  _call(kind: _Kind, line: [string, ..._Value[]], returns = 1, most = Infinity, least = 0): Promise<_Value> {
    return this.#run(kind, line[0], line, returns, Math.max(Math.min(most, this.#timeout), least));
  }

  /** @internal Reads a bundled container from a cursor to its end. */
  _pages(object: string, what: _Entries, cursor: _Value): Promise<_Value> {
    return allPages(this, object, what, cursor);
  }

  /** @internal Adds the addresses that are new, in the form host:port. */
  _learn(addresses: string[]) {
    this.#nodes.learn(addresses);
  }

  #thisCaller(): object {
    if (!this.#caller) queueMicrotask(() => (this.#caller = undefined));
    return (this.#caller ??= {});
  }

  #newStream(): AbortController {
    const stop = new AbortController();
    this.#streams.add(stop);
    stop.signal.addEventListener("abort", () => this.#streams.delete(stop));
    return stop;
  }

  async #run(kind: _Kind, object: string, call: unknown, returns: number, timeout: number, caller?: object): Promise<_Value> {
    const line = encode(call), by = now() + timeout;
    const ended = new Promise<_Answer>((resolve) => {
      const end = (answer: _Answer) => {
        c.ended = true;
        clearTimeout(timer);
        resolve(answer);
      };
      const c: _Call = { object, line, timeout, by, caller, inFlight: false, maybe: false, ended: false, end };
      const timer = after(timeout, () => {
        end({ ...(c.last ?? lost({ message: `waited ${timeout} ms` })), happened: c.inFlight || c.maybe ? null : false });
      });
      if (kind === "renewal") void new _Lane(this.#nodes, kind).send([c], () => {}); // it waits for nothing
      else (kind === "write" ? this.#writes : this.#queries).add(c);
    });
    this.#inFlight.add(ended);
    const answer = await ended, { index } = answer;
    this.#inFlight.delete(ended);
    if (kind === "write" && this.#mirrors.size > 0 && index && ("values" in answer || answer.happened)) {
      await Promise.all([...this.#mirrors].map((mirror) => mirror._require(object, index, by)));
    }
    if (!("values" in answer)) throw new SyncshError(answer);
    const { values } = answer;
    while (values.length < returns) values.push(null);
    return returns === 1 ? values[0] : values;
  }
}
