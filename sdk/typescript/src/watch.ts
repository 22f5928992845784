// Watches and subscriptions.
import type { _Records } from "./streams.js";
import { type _Value, SyncshError, encode } from "./values.js";
import type { _Visitor } from "./visitor.js";

/** An update of a watch. A "picture" is the whole value. `more` is set if the same call made further changes. */
export interface Change {
  kind: "picture" | "change" | "removed";
  index: number;
  object: string;
  path: _Value[];
  value?: _Value;
  more?: boolean;
}

/** An event that a method published with emit(). */
export interface Emitted {
  kind: "event";
  number: number;
  index: number;
  object: string;
  topic: string;
  values: _Value[];
}

export function urlPath(object: string, path: _Value[]): string {
  const keys = path.map((key) => encode(key).replaceAll("/", "\\u002f")); // proxies decode %2F
  return [object, ...keys].map(encodeURIComponent).join("/");
}

/**
 * Yields the records of a stream, starting with those of `first` if it was read ahead. Its return() also ends a wait.
 */
export function updates<T>(
  stream: AsyncGenerator<_Records, void>,
  stop: AbortController,
  visitor: _Visitor,
  first?: Promise<_Value>,
): AsyncGenerator<T, void> {
  let hide: (() => void) | undefined;
  function* shown(step: _Records) {
    hide ??= visitor.show(step.visitor);
    for (const record of step.records) {
      const ended = visitor.endOf(step.login); // the record may have waited for a slow reader
      if (ended) throw new SyncshError(ended);
      yield record;
    }
  }
  const steps = (async function* () {
    try {
      const ahead = (await first)?.value;
      if (ahead) yield* shown(ahead);
      for await (const step of stream) yield* shown(step);
    } finally {
      hide?.();
      stop.abort();
    }
  })();
  const end = steps.return.bind(steps);
  steps.return = (value) => {
    stop.abort();
    return end(value);
  };
  return steps;
}
