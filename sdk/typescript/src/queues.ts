// Consumers of queues, by the rules in docs/CLIENTS.md.
import type { Cluster } from "./cluster.js";
import { _warnOfRefusal, isGenerator, keep, lockLost, mayHaveHappened, recent } from "./leases.js";
import { now } from "./time.js";
import { SyncshError } from "./values.js";
import { type _Wait, until } from "./waiting.js";
import { _warnOnce } from "./warnings.js";

export interface ConsumeOptions {
  /** Seconds after which the job of a dead consumer is delivered again. Default: 30. */
  seconds?: number;
  /** Seconds before a failed job is delivered again. Default: 1. */
  delay?: number;
  /** Stops the consumer after the current job. */
  signal?: AbortSignal;
  /** Gets what `work` throws. Default: console.error. */
  onError?: (error: unknown, job: ReservedJob) => void;
}

export interface ReservedJob<T = unknown> {
  value: T;
  id: number;
  /** 1 for the first delivery. */
  tries: number;
  receipt: number;
  /** Aborts when the reservation could not be renewed: the job is then delivered again. */
  signal: AbortSignal;
  /** Returns the job to the queue, to be retried after `delay` seconds or the queue's backoff, whichever is longer. */
  fail(delay?: number): Promise<void>;
}

type _Job<T> = { value: T; id: number; tries: number; receipt: number; sent: number };

/** Whether an error is that of a method that the deployed script or the user's permissions lack. */
function olderQueue(e: unknown): boolean {
  return e instanceof SyncshError && (e.code === "not_found" || e.code === "denied");
}

/** Whether a call failed because the state may not grow, rather than because its method exceeded a budget. */
function lacksRoom(error: unknown): boolean {
  return error instanceof SyncshError && error.code === "budget" && error.message.includes("state quota exceeded");
}

/** Reserves the jobs of a queue. */
class _Reserver<T> {
  #cluster: Cluster;
  #wait: _Wait;
  #object: string;
  #seconds: number;
  #older = false; // the queue has no reserve_once
  #key = ""; // makes reserve_once return the same job again
  #idle = false; // the last attempt found no job
  #claimed = false; // it may have reserved one

  constructor(cluster: Cluster, object: string, seconds: number, signal: AbortSignal | undefined) {
    this.#cluster = cluster;
    this.#wait = {
      path: [object, "ready_count"],
      promising: (count) => !!count,
      topic: "ready",
      interval: 5000,
      by: Infinity,
      connected: false,
      signal,
    };
    this.#object = object;
    this.#seconds = seconds;
  }

  /** Waits for a job. Resolves to null when the signal aborts. */
  async take(): Promise<_Job<T> | null> {
    this.#key = [Date.now(), Math.random(), Math.random()].map((n) => n.toString(36)).join("");
    this.#idle = this.#claimed = false;
    try {
      const job = await until(this.#cluster, this.#wait, () => this.#attempt());
      return job && this.#wait.signal?.aborted ? await this.#giveBack(job) : job;
    } finally {
      if (this.#claimed && !this.#older) {
        await this.#reserve(this.#seconds * 1000).then(
          (job) => job && this.#giveBack(job),
          () => {},
        );
      }
    }
  }

  /** Returns a job whose reservation was confirmed recently, or null. */
  async #attempt(): Promise<_Job<T> | null> {
    // An idle consumer writes nothing.
    if (this.#idle && (await this.#cluster._call("query", [this.#object, "empty"]))) return null;
    while (!this.#wait.signal?.aborted) {
      let job;
      this.#idle = false;
      try {
        job = await this.#reserve(Infinity);
      } catch (e) {
        this.#claimed ||= mayHaveHappened(e);
        // The response was lost, and was too large for the cluster to keep.
        if (e instanceof SyncshError && e.code === "happened") continue;
        if (lacksRoom(e)) {
          _warnOnce(`${this.#object}: the state quota is full; waiting for room to reserve a job`);
          return null;
        }
        if (this.#older || !olderQueue(e)) throw e;
        this.#older = true;
        continue;
      }
      if (job && this.#older && !recent(job.sent, this.#seconds)) {
        job.sent = now();
        if (!(await this.#cluster._call("write", [this.#object, "extend", job.receipt, this.#seconds]))) continue;
      }
      this.#claimed = !!job && !recent(job.sent, this.#seconds);
      this.#idle = !job;
      if (!this.#claimed) return job;
    }
    return null;
  }

  async #reserve(timeout: number): Promise<_Job<T> | null> {
    const sent = now();
    const call = this.#older ? ["reserve"] : ["reserve_once", this.#key];
    const job = await this.#cluster._call("write", [this.#object, ...call, this.#seconds], 1, timeout);
    return job && { ...job, sent };
  }

  /** Returns a job that no code has seen, without using up one of its tries. If that fails, its reservation expires. */
  async #giveBack(job: _Job<T>): Promise<null> {
    const call = (method: string, arg: number) =>
      this.#cluster._call("write", [this.#object, method, arg], 1, this.#seconds * 1000);
    await call("release", job.receipt)
      // It has to be revived if that was its last try.
      .catch((e) => olderQueue(e) && call("fail", job.receipt).then(() => call("revive", job.id)))
      .catch(() => {});
    return null;
  }
}

/** Passes the jobs of a queue to `work`, one at a time. The generated class has it as a method, consume. */
export async function consumeQueue<T>(
  cluster: Cluster,
  object: string,
  work: (job: ReservedJob<T>) => unknown,
  options: ConsumeOptions = {},
): Promise<void> {
  // Otherwise every job would fail.
  if (typeof work !== "function") throw new globalThis.TypeError("consume takes a function, then options");
  if (isGenerator(work)) {
    throw new globalThis.TypeError(
      "consume can't take a generator function: it would acknowledge each job without running the body",
    );
  }
  const { seconds = 30, delay = 1, signal, onError = (error: unknown) => console.error(error) } = options;
  for (
    let reserver = new _Reserver<T>(cluster, object, seconds, signal), reserved;
    (reserved = await reserver.take());
  ) {
    const { sent, ...fields } = reserved;
    const { id, receipt } = fields;
    const lost = new AbortController();
    const lease = keep(sent, seconds, lost, `job ${id}`, `${object}:extend`, (timeout) =>
      cluster._call("renewal", [object, "extend", receipt, seconds], 1, timeout, timeout),
    );
    let settled: Promise<void> | undefined;
    let settledBy: string | undefined;
    let failing = false; // job.fail() was called, even if its delay was invalid
    /**
     * Ends the reservation, unless it has been ended. Retries for as long as it is valid; then the job is delivered
     * again.
     */
    const settle = (method: string, ...args: number[]) => {
      lease.stop();
      settledBy ??= method;
      const failed = (e: unknown) =>
        _warnOfRefusal(`${object}:${method}`, e, "the job is delivered again when its reservation expires");
      const responded = (valid: unknown) => {
        if (valid !== false) return;
        lost.abort(lockLost(`the reservation of job ${id} has ended`));
        _warnOnce(
          `${object}:${method} came after the job's reservation had ended, so it has no effect; ` +
            "the job may be delivered again",
        );
      };
      return (settled ??= cluster
        ._call("write", [object, method, receipt, ...args], 1, seconds * 1000, lease.check())
        .then(responded, failed));
    };
    const fail = async (given?: number) => {
      const after = given === undefined ? delay : given;
      failing = true;
      if (!(after >= 0)) throw new globalThis.RangeError("the delay must be a number of seconds");
      if (settledBy === "ack") {
        _warnOnce(
          "job.fail() has no effect after the handler has ended, which acknowledges the job: await it in the handler",
        );
      }
      await settle("fail", after);
    };
    const job: ReservedJob<T> = {
      ...fields,
      fail,
      get signal() {
        return (lease.check(), lost.signal);
      },
    };
    try {
      await work(job);
    } catch (error) {
      try {
        onError(error, job); // it may fail the job with another delay
      } finally {
        await settle("fail", delay);
      }
    }
    // After a loss, work may have stopped early.
    await (failing || lost.signal.aborted ? settle("fail", delay) : settle("ack"));
  }
}
