// Streams of server-sent events: watches and subscriptions.
import { type _Attempt, type _Nodes, _TRY } from "./nodes.js";
import { now, sleep, uptime } from "./time.js";
import { type _Value, SyncshError, decode, encode } from "./values.js";

/** An update of a watch. A "picture" is the whole value. `more` is set if the same call made further changes. */
export interface Change { kind: "picture" | "change" | "removed"; index: number; object: string; path: _Value[]; value?: _Value; more?: boolean }

/** An event that a method published with emit(). */
export interface Emitted { kind: "event"; number: number; index: number; object: string; topic: string; values: _Value[] }

/** The records of whole messages, possibly none, with the node that sent them and the uptime() of the request. */
export interface _Messages { records: _Value[]; node: string; began: number }

export function urlPath(object: string, path: _Value[]): string {
  const keys = path.map((key) => encode(key).replaceAll("/", "\\u002f")); // proxies decode %2F
  return [object, ...keys].map(encodeURIComponent).join("/");
}

/** Follows a stream until `stop` aborts. Once begun, it outlasts outages. After each yield, `reconnect` says whether to replace the request. */
export function follow(nodes: _Nodes, url: string, last: string, timeout: number, stop: AbortSignal, reconnect = () => false): AsyncGenerator<_Messages, void> {
  return (async function* () {
    const attempt: _Attempt = { node: "", patience: nodes.firstTry(timeout), by: now() + timeout, stop };
    for (let outdated = 0; !stop.aborted; await sleep(Math.min(250, attempt.patience / 10), stop)) {
      const node = (attempt.node = nodes.current), began = uptime();
      let id: string | undefined, data: string | undefined;
      try {
        for await (const lines of nodes.request(url, last ? { "Last-Event-ID": last } : {}, null, attempt)) {
          const messages: _Value[][] = [];
          for (const line of lines.split("\n").slice(0, -1)) {
            if (line.startsWith("id: ")) id = line.slice(4);
            if (line.startsWith("data: ")) data = line.slice(6);
            if (line || (id ?? data) === undefined) continue;
            messages.push(decode(data ?? "[]"));
            last = id ?? last;
            id = data = undefined;
          }
          if (messages.length === 0) continue;
          Object.assign(attempt, { patience: _TRY, by: Infinity });
          yield { records: messages.flat(), node, began };
          if (reconnect()) break;
        }
      } catch (e: _Value) {
        if (!e.status) throw e;
        if (e.status === 404 && e.detail.startsWith("there is nothing at /v1/mirror")) {
          const detail = "mirrors require a newer version of syncsh: upgrade the nodes";
          if (++outdated >= nodes.count && attempt.by < Infinity) throw new SyncshError({ ...e, detail });
        } else if (e.status < 503 || now() + attempt.patience / 10 > attempt.by) {
          throw new SyncshError(e);
        }
      }
    }
  })();
}

/** Yields the records of a stream, starting with those of `first` if it was read ahead. Its return() also ends a wait. */
export function updates<T>(stream: AsyncGenerator<_Messages, void>, stop: AbortController, first?: Promise<_Value>): AsyncGenerator<T, void> {
  const steps = (async function* () {
    try {
      yield* (await first)?.value?.records ?? [];
      for await (const { records } of stream) yield* records;
    } finally {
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
