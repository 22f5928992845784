// Locks that are held while a function runs, by the rules in docs/WORKERS.md.
import type { Cluster } from "./cluster.js";
import { _warnOfRefusal, isGenerator, keep, lockLost, mayHaveHappened, recent } from "./leases.js";
import { now } from "./time.js";
import { SyncshError } from "./values.js";
import { type _Wait, until } from "./waiting.js";

export interface HoldOptions {
  /** Default: a name that is unique to this call. */
  owner?: string;
  /** Seconds after which the lock of a dead holder is free. Default: 10. */
  ttl?: number;
  /** Seconds to wait in line before rejecting with the code "locked". Default: forever. */
  wait?: number;
  /** Ends the wait, and aborts the held lock's signal. */
  signal?: AbortSignal;
}

export interface HeldLock {
  /** The fencing token: pass it to what the lock protects. */
  token: number;
  /** Aborts when the lock could not be renewed. */
  signal: AbortSignal;
}

/** How a waiter notices its turn. */
type _Turn = globalThis.Pick<_Wait, "path" | "promising" | "worthwhile">;

/** A lock's waiter follows the holder. */
function holderTurn(cluster: Cluster, object: string, name: string, owner: string): _Turn {
  const promising = (holder: unknown) => holder === null || holder === owner;
  return {
    path: [object, "held", name, "owner"],
    promising,
    worthwhile: async () => promising(await cluster._call("query", [object, "is_acquired", name])),
  };
}

/** A semaphore or an rwlock has several holders, so its waiter follows its own grant. */
function grantTurn(cluster: Cluster, object: string, name: string, owner: string): _Turn {
  return {
    path: [object, "rooms", name, "holders", owner, "token"],
    promising: (token) => token !== null,
    worthwhile: () => cluster._call("query", [object, "is_held", name, owner]),
  };
}

/**
 * Runs `work` while it holds a lock of the object. The generated class has it as a method, hold. Only an rwlock has a
 * mode.
 */
export async function holdLock<T>(
  cluster: Cluster,
  object: string,
  name: string,
  work: (lock: HeldLock) => T,
  options: HoldOptions = {},
  mode?: "read" | "write",
): Promise<Awaited<T>> {
  // Check this before waiting in line.
  if (typeof work !== "function") throw new globalThis.TypeError("hold takes a name and a function, then options");
  if (isGenerator(work)) {
    throw new globalThis.TypeError("hold can't take a generator function, whose body would run without the lock");
  }
  const {
    owner = `${Date.now().toString(36)}:${Math.random().toString(36).slice(2)}`,
    ttl = 10,
    wait = Infinity,
    signal,
  } = options;
  // With NaN, it would retry without a pause.
  if (globalThis.Number.isNaN(wait * 1000)) throw new globalThis.RangeError("hold: wait must be a number of seconds");
  const patience = Math.max(ttl, 5); // for how long a place in line is kept
  const request = mode === undefined ? [name, owner, ttl] : [name, owner, mode, ttl];
  const line: _Wait = {
    ...holderTurn(cluster, object, name, owner),
    topic: "acquired", // a lock is handed to the first in line
    interval: (patience * 1000) / 3,
    by: now() + wait * 1000,
    connected: false,
    signal,
  };
  let sent = 0;
  let holder: string | null = null;
  let token: number | null = null;
  let claimed = false; // the cluster may have granted the lock or a place in line
  const release = () =>
    cluster
      ._call("write", [object, "release", name, owner, token], 1, ttl * 1000)
      .catch((e) => _warnOfRefusal(`${object}:release`, e, "the lock stays taken until it expires"));

  /** Returns a token that was confirmed recently, or null. Repeating the call renews the lock. */
  async function acquire(): Promise<number | null> {
    for (let slow = 1; !signal?.aborted; slow++) {
      sent = now();
      const call = wait === 0 ? ["try_acquire", ...request] : ["acquire", ...request, patience];
      const [granted, detail] = await cluster._call("write", [object, ...call], 2).catch((e) => {
        claimed ||= mayHaveHappened(e);
        throw e;
      });
      claimed = granted !== null || wait !== 0;
      // Where a lock returns its holder, a semaphore or an rwlock returns the place in line.
      if (typeof detail === "number") Object.assign(line, grantTurn(cluster, object, name, owner));
      else holder = detail;
      if (granted === null || recent(sent, ttl)) return granted;
      if (slow >= 3 && now() >= line.by) throw lockLost(`acquiring ${name} takes more than half its ttl`);
    }
    return null;
  }

  try {
    token = await until(cluster, line, acquire);
  } finally {
    if (token === null && claimed) await release();
  }
  if (token === null) {
    signal?.throwIfAborted();
    throw new SyncshError({
      code: "locked",
      detail: `${name} is held by ${holder ?? "others"}`,
      happened: false,
      status: 409,
      value: holder,
    });
  }

  const lost = new AbortController();
  const abort = () => lost.abort(signal?.reason);
  const lease = keep(
    sent,
    ttl,
    lost,
    name,
    `${object}:prolong`,
    async (timeout) =>
      (await cluster._call("renewal", [object, "prolong", name, owner, ttl], 1, timeout, timeout)) === token,
  );
  signal?.addEventListener("abort", abort);
  let result: Awaited<T>;
  try {
    signal?.throwIfAborted();
    result = await work({
      token,
      get signal() {
        return (lease.check(), lost.signal);
      },
    });
  } catch (e) {
    const isAbort = (e as Error | undefined)?.name === "AbortError"; // under Jest, those of Node.js are no Errors
    throw isAbort && lost.signal.aborted ? lost.signal.reason : e;
  } finally {
    signal?.removeEventListener("abort", abort);
    lease.stop();
    if ((await release()) === false) lost.abort(lockLost(`${name} is no longer held by this owner`));
  }
  if (lost.signal.reason instanceof SyncshError) throw lost.signal.reason;
  return result;
}
