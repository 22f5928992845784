// Jobs that a consumer has reserved, by the rules in docs/WORKERS.md.
import type { Cluster } from "./cluster.js";
import type { _Explainer, _Reason } from "./explainer.js";
import { type _Lease, _isRejected, _warnOfRefusal, keep, lockLost } from "./leases.js";
import { SyncshError } from "./values.js";
import { isOutage } from "./waiting.js";
import { _warnOnce } from "./warnings.js";

export interface ConsumeOptions {
  /** Seconds after which the job of a dead consumer is delivered again. Default: 30. */
  seconds?: number;
  /** Seconds before a failed job is delivered again. Default: 1. */
  delay?: number;
  /** How many jobs run at a time. Default: 1. */
  concurrency?: number;
  /** Stops the consumer once its running jobs have finished. */
  signal?: AbortSignal;
  /** Gets what `work` throws. Default: console.error. */
  onError?: (error: unknown, job: ReservedJob) => void;
  /**
   * Returns the text that the queue records for an error, as `String` does. The text stays in the cluster's log and
   * backups, so the default is only the name of the error's class.
   */
  describe?: (error: unknown) => string | undefined;
}

export interface ReservedJob<T = unknown> {
  value: T;
  id: number;
  /** 1 for the first delivery. */
  tries: number;
  receipt: number;
  /** The key with which the job was added, if any. */
  key?: string;
  /** Aborts when the reservation could not be renewed. Unless the job was cancelled, it is then delivered again. */
  signal: AbortSignal;
  /**
   * Returns the job to the queue, to be retried after `delay` seconds or the queue's backoff, whichever is longer. The
   * queue's details() shows the error: a string as it is, and anything else as the consumer describes it.
   */
  fail(delay?: number, error?: unknown): Promise<void>;
  /** Like fail(), but the job becomes a dead letter at once. */
  giveUp(error?: unknown): Promise<void>;
  /** Like fail(), but it uses neither a try nor the queue's backoff. */
  snooze(delay: number): Promise<void>;
}

export type _Reservation<T> = { value: T; id: number; tries: number; receipt: number; key?: string; sent: number };

/** The method of a queue that ends a reservation. */
type _Outcome = "ack" | "fail" | "give_up" | "snooze";

const _DELAY_MAX = 86_400; // seconds; the longest that a queue accepts

/** Keeps a job reserved while it runs, and reports its outcome to the queue. */
export class _RunningJob<T> {
  #cluster: Cluster;
  #object: string;
  #seconds: number;
  #delay: number;
  #onError: (error: unknown, job: ReservedJob) => void;
  #explainer: _Explainer;
  #fields: globalThis.Omit<_Reservation<T>, "sent">;
  #lost = new AbortController();
  #lease: _Lease;
  #failing = false; // the handler has chosen not to acknowledge it, even if its delay was invalid
  #thrown: _Reason | undefined; // by the handler
  #outcome: _Outcome | undefined; // the first choice counts
  #settled: Promise<void> | undefined;

  constructor(
    cluster: Cluster,
    object: string,
    options: ConsumeOptions,
    explainer: _Explainer,
    reserved: _Reservation<T>,
  ) {
    const { seconds = 30, delay = 1, onError = (error: unknown) => console.error(error) } = options;
    const { sent, ...fields } = reserved;
    this.#cluster = cluster;
    this.#object = object;
    this.#seconds = seconds;
    this.#delay = delay;
    this.#onError = onError;
    this.#explainer = explainer;
    this.#fields = fields;
    this.#lease = keep(sent, seconds, this.#lost, `job ${fields.id}`, `${object}:extend`, (timeout) =>
      cluster._call("renewal", [object, "extend", fields.receipt, seconds], 1, timeout, timeout),
    );
  }

  async process(work: (job: ReservedJob<T>) => unknown): Promise<void> {
    const lease = this.#lease;
    const { signal } = this.#lost;
    const job: ReservedJob<T> = {
      ...this.#fields,
      fail: (delay, error) => this.#choose("fail", delay, error),
      giveUp: (error) => this.#choose("give_up", undefined, error),
      snooze: (delay) => this.#choose("snooze", delay),
      get signal() {
        lease.check();
        return signal;
      },
    };
    try {
      await work(job);
    } catch (error) {
      this.#thrown = { error };
      try {
        this.#onError(error, job); // it may choose another outcome or delay
      } finally {
        await this.#settle("fail", this.#delay, this.#thrown);
      }
    }
    // After a loss, work may have stopped early.
    await this.#settle(this.#failing || signal.aborted ? "fail" : "ack", this.#delay);
  }

  /** Does what the handler has asked for. */
  async #choose(outcome: _Outcome, delay = this.#delay, error?: unknown): Promise<void> {
    this.#failing = true;
    if (outcome === "snooze") {
      if (delay > _DELAY_MAX) _warnOnce(`${this.#object}:snooze is limited to a day, so the job runs again sooner`);
      delay = Math.min(Math.max(delay, 0), _DELAY_MAX);
    }
    if (!(delay >= 0)) throw new globalThis.RangeError("the delay must be a number of seconds");
    if (this.#outcome === "ack") {
      const method = outcome === "give_up" ? "giveUp" : outcome;
      _warnOnce(
        `job.${method}() has no effect after the handler has ended, which acknowledges the job: await it in the handler`,
      );
    }
    await this.#settle(outcome, delay, outcome === "snooze" ? undefined : this.#reasonOf(error));
  }

  #reasonOf(error: unknown): _Reason | undefined {
    if (error === undefined || error === null) return this.#thrown;
    return typeof error === "string" ? { text: error } : { error };
  }

  /** Ends the reservation, unless that has begun. */
  #settle(outcome: _Outcome, delay: number, reason?: _Reason): Promise<void> {
    this.#outcome ??= outcome;
    this.#settled ??= this.#explainAndReport(outcome, delay, reason);
    return this.#settled;
  }

  async #explainAndReport(outcome: _Outcome, delay: number, reason?: _Reason): Promise<void> {
    const timeLeft = this.#lease.check();
    if (reason && !this.#lost.signal.aborted) await this.#explainer.send(this.#fields.receipt, reason, timeLeft);
    this.#lease.stop();
    await this.#report(outcome, delay);
  }

  /** Retries for as long as the reservation is valid; then the job is delivered again. */
  async #report(outcome: _Outcome, delay: number): Promise<void> {
    const call = `${this.#object}:${outcome}`;
    try {
      const args = outcome === "fail" || outcome === "snooze" ? [delay] : [];
      if ((await this.#useReceipt(outcome, args)) === false) this.#reportLate(call);
    } catch (e) {
      if (_isRejected(e) && (outcome === "give_up" || outcome === "snooze")) {
        _warnOfRefusal(call, e, "the job fails instead, and uses a try");
        return this.#report("fail", Math.min(delay, _DELAY_MAX));
      }
      if (isOutage(e)) _warnOnce(`${call} got no response from the cluster, so the job may be delivered again`);
      _warnOfRefusal(call, e, "the job is delivered again when its reservation expires");
    }
  }

  #reportLate(call: string) {
    const { id, key } = this.#fields;
    this.#lost.abort(lockLost(`the reservation of job ${id} has ended`));
    const fate = key ? "the job was cancelled, or its reservation expired" : "the job may be delivered again";
    _warnOnce(`${call} came after the job's reservation had ended, so it has no effect; ${fate}`);
  }

  /**
   * Resolves to whether the reservation was still valid. An outage may outlast the session. A receipt works only once,
   * so the call is safe to repeat in a new one.
   */
  async #useReceipt(outcome: _Outcome, args: number[]): Promise<unknown> {
    const { receipt } = this.#fields;
    const send = () =>
      this.#cluster._call(
        "write",
        [this.#object, outcome, receipt, ...args],
        1,
        this.#seconds * 1000,
        this.#lease.check(),
      );
    try {
      return await send();
    } catch (e) {
      const expired = e instanceof SyncshError && e.code === "session";
      if (expired && (await send())) return true;
      throw e; // the first call may have used the receipt
    }
  }
}
