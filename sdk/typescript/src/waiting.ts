// Waiting for a lock or a job, with whichever watch the permissions allow.
import type { Cluster } from "./cluster.js";
import { now, sleep } from "./time.js";
import { SyncshError } from "./values.js";
import { _warn } from "./warnings.js";

const _POLL = 1000; // milliseconds between attempts if nothing can be watched
const _OUTAGE_MIN = 5000; // for how long a waiter's requests must have failed before it warns. A restart takes less.

// For each client, the time in which no request of its waiters has succeeded.
const _outages = /* @__PURE__ */ new globalThis.WeakMap<Cluster, { since: number; reported: boolean }>();

export interface _Wait {
  /** An object, and keys in its state. */
  path: [string, ...unknown[]];
  /** Whether a value at the path is worth another attempt. */
  promising(value: unknown): boolean;
  /** The events to follow instead, if the login may not read the path. */
  topic: string;
  /** Whether such events are worth another attempt, since they may lack their values. By default they are. */
  worthwhile?(): Promise<boolean>;
  /** Set once a watch was denied: what remains. */
  fallback?: "signals" | "polling";
  interval: number;
  by: number;
  /** Whether a node has responded before: then outages are outlasted. */
  connected: boolean;
  signal: AbortSignal | undefined;
}

/** Whether a call that threw this may succeed later. */
export function isOutage(e: unknown): boolean {
  return e instanceof SyncshError && (e.status >= 503 || e.code === "session" || e.code === "forgotten");
}

/** Notes that a waiter's request has failed, and warns once in an outage. */
function warnOfOutage(cluster: Cluster, e: unknown, sent: number) {
  if (!(e instanceof SyncshError) || (e.code !== "timeout" && e.code !== "no_leader")) return;
  const outage = _outages.get(cluster) ?? { since: sent, reported: false };
  _outages.set(cluster, outage);
  if (outage.reported || now() - outage.since < _OUTAGE_MIN) return;
  outage.reported = true;
  _warn(`still waiting for the cluster, which is unavailable: ${e.message}`);
}

/**
 * Repeats an attempt whenever a watch suggests that it may succeed. Resolves to null at the deadline or when aborted.
 */
export function until<T>(cluster: Cluster, wait: _Wait, attempt: () => Promise<T | null>): Promise<T | null> {
  let wake = new AbortController();
  let listening: AbortController | undefined;
  const nudge = () => wake.abort();
  const startListening = () => {
    const stop = (listening = new AbortController());
    listen(cluster, wait, nudge, stop).catch(() => {
      stop.abort();
      listening = undefined; // start again after the next attempt, which reports a lasting error
    });
  };
  return (async () => {
    wait.signal?.addEventListener("abort", nudge);
    try {
      while (!wait.signal?.aborted) {
        wake = new AbortController();
        const began = now();
        try {
          const result = await attempt();
          wait.connected = true;
          _outages.delete(cluster);
          if (result !== null || now() >= wait.by) return result;
        } catch (e) {
          if (!isOutage(e) || !wait.connected || now() >= wait.by) throw e;
          warnOfOutage(cluster, e, began);
          continue;
        }
        if (!listening) startListening();
        await sleep(
          Math.min(wait.interval, wait.fallback === "polling" ? _POLL : Infinity, wait.by - now()),
          wake.signal,
        );
      }
      return null;
    } finally {
      wait.signal?.removeEventListener("abort", nudge);
      listening?.abort();
    }
  })();
}

/** Calls nudge whenever another attempt may succeed, until `stop` aborts or no watch is allowed. */
async function listen(cluster: Cluster, wait: _Wait, nudge: () => void, stop: AbortController) {
  while (!stop.signal.aborted && wait.fallback !== "polling") {
    try {
      return await (wait.fallback ? listenToTopic : listenToPath)(cluster, wait, nudge, stop);
    } catch (e) {
      if (!(e instanceof SyncshError) || e.code !== "denied") throw e;
      wait.fallback = wait.fallback ? "polling" : "signals";
      if (wait.fallback !== "polling") continue;
      nudge(); // to shorten the present pause
    }
  }
}

async function listenToPath(cluster: Cluster, wait: _Wait, nudge: () => void, stop: AbortController) {
  const changes = cluster.watch(...wait.path);
  stop.signal.addEventListener("abort", () => void changes.return());
  for await (const { value } of changes) if (wait.promising(value ?? null)) nudge();
}

async function listenToTopic(cluster: Cluster, wait: _Wait, nudge: () => void, stop: AbortController) {
  let started = false; // what happened before the first message has no event
  for await (const { records } of cluster._signals(wait.topic, stop)) {
    if (started && !records.some((event) => event.object === wait.path[0])) continue;
    started = true;
    if (!wait.worthwhile || (await wait.worthwhile().catch(() => true))) nudge();
  }
}
