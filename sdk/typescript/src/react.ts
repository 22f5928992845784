// What "syncsh/react" exports. A self-contained client does not include this module, so it needs no React.
import { useMemo, useSyncExternalStore } from "react";
import type { Cluster } from "./cluster.js";
import type { Mirror } from "./mirror.js";
import { type _Value, type SyncshError, encode } from "./values.js";

/** What a hook returns. */
export interface Followed<T> {
  /** Undefined on a server, until it has loaded, and after a logout. During an outage it stays as it was. */
  readonly value: T | undefined;
  /** Why the value is missing or may be outdated. */
  readonly error: SyncshError | undefined;
}

// The live queries of a generated class, and the parameters and result of one.
type Queries<O> = O extends { live_: infer Q } ? Q : O extends { live: infer Q } ? Q : never;
type Arguments<F> = F extends (...args: infer A) => unknown ? A : never;
type Result<F> = F extends (...args: never) => Promise<{ readonly value: infer T }> ? T : never;

type Key = string | number | boolean | Uint8Array | { maxStaleness?: number | null };

/** Follows a query's result while the component is mounted. It subscribes anew when an argument changes by value. */
export function useLive<T = _Value>(cluster: Cluster, object: string, method: string, ...args: _Value[]): Followed<T>;
/** The same for an instance of a generated class, with its types. */
export function useLive<O, M extends keyof Queries<O>>(
  object: O,
  method: M,
  ...args: Arguments<Queries<O>[M]>
): Followed<Result<Queries<O>[M]>>;
export function useLive(source: _Value, ...given: _Value[]): Followed<_Value> {
  const [cluster, object, method, ...args] = untyped(source, given);
  const open = () =>
    source === cluster ? cluster.live(object, method, args) : (source.live_ ?? source.live)[method](...args);
  return useFollowed(cluster, [object, method, args], open);
}

/**
 * Follows an object's state, or a path in it, while the component is mounted. The arguments are those of
 * Cluster.mirror().
 */
export function useMirror<T = _Value>(cluster: Cluster, object: string, ...path: Key[]): Followed<T>;
/** The same for an instance of a generated class. */
export function useMirror<T = _Value>(object: object, ...path: Key[]): Followed<T>;
export function useMirror(source: _Value, ...given: _Value[]): Followed<_Value> {
  const [cluster, object, ...path] = untyped(source, given);
  return useFollowed(cluster, [object, path], () => cluster.mirror(object, ...path));
}

/** Returns a hook's arguments in the form that starts with a cluster and an object's name. */
function untyped(source: _Value, given: _Value[]): [Cluster, string, ..._Value[]] {
  if (typeof source?._identity === "function") return [source, given[0], ...given.slice(1)];
  if (!source?.constructor?._source) {
    throw new TypeError("expected a Cluster, or an instance of a class from 'syncsh generate'");
  }
  const [cluster, object] = source.constructor._source(source);
  return [cluster, object, ...given];
}

/**
 * Keeps one store for as long as its subject is equal, so a component may create views, instances and arguments as it
 * renders.
 */
function useFollowed<T>(cluster: Cluster, subject: _Value[], open: () => Promise<Mirror<T | undefined>>): Followed<T> {
  const store = useMemo(() => cluster.store<T | undefined>(undefined, open), [...cluster._identity(), encode(subject)]);
  return useSyncExternalStore(store.subscribe, store.getSnapshot, store.getServerSnapshot);
}
