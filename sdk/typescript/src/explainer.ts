// How a consumer tells its queue why a job has failed.
import type { Cluster } from "./cluster.js";
import { _warnOfRefusal } from "./leases.js";
import { now } from "./time.js";
import { SyncshError } from "./values.js";
import { _warnOnce } from "./warnings.js";

const _EXPLAIN_BYTES = 500; // of an error's text. The queue keeps no more, but the cluster's log would.
const _EXPLAIN_TIMEOUT = 2000; // milliseconds by which the text may hold up a job's outcome
const _EXPLAIN_AGAIN = 60_000; // milliseconds after which a queue that lacks or forbids `explain` is asked again

/** Why a job has failed: a text that the program has given for the queue, or any error. */
export type _Reason = { text: string } | { error: unknown };

/** Whether an error is that of a method that the deployed script or the user's permissions lack. */
export function olderQueue(e: unknown): boolean {
  return e instanceof SyncshError && (e.code === "not_found" || e.code === "denied");
}

/** Sends the errors of a consumer's jobs. Nothing depends on its success. */
export class _Explainer {
  #cluster: Cluster;
  #object: string;
  #describe: ((error: unknown) => unknown) | undefined;
  #refusedUntil = -Infinity;

  constructor(cluster: Cluster, object: string, describe?: (error: unknown) => unknown) {
    if (describe !== undefined && typeof describe !== "function") {
      throw new globalThis.TypeError("consume: describe must be a function, such as String");
    }
    this.#cluster = cluster;
    this.#object = object;
    this.#describe = describe;
  }

  /** timeLeft: the reservation's milliseconds. Half of them remain for the outcome. It never rejects. */
  async send(receipt: number, reason: _Reason, timeLeft: number): Promise<void> {
    if (now() < this.#refusedUntil) return;
    try {
      const text = _shortenText("text" in reason ? reason.text : this.#textOf(reason.error));
      const timeout = Math.min(_EXPLAIN_TIMEOUT, timeLeft / 2);
      if (text) await this.#cluster._call("write", [this.#object, "explain", receipt, text], 1, timeout);
    } catch (e) {
      if (!olderQueue(e)) return;
      this.#refusedUntil = now() + _EXPLAIN_AGAIN;
      const wasAskedFor = this.#describe !== undefined || "text" in reason;
      if (wasAskedFor) _warnOfRefusal(`${this.#object}:explain`, e, "the errors of jobs are not recorded");
    }
  }

  /** Without `describe`, an error has only the name of its type, since its message may hold a secret. */
  #textOf(error: unknown): string {
    try {
      if (this.#describe) return String(this.#describe(error) ?? "");
    } catch (e) {
      _warnOnce(`${this.#object}: describe threw ${_typeName(e)}, so only the error's type is recorded`);
    }
    return _typeName(error);
  }
}

/** Returns the name of an error's class. Its own `name` may be data, such as that of a user. */
function _typeName(error: unknown): string {
  if (error === null || error === undefined) return String(error);
  return Object.getPrototypeOf(error)?.constructor?.name || typeof error;
}

/** Returns the whole characters that a queue keeps, with "?" for those that UTF-8 can't encode. */
function _shortenText(text: string): string {
  const start = text.slice(0, _EXPLAIN_BYTES + 1); // so that no pair of surrogates is split within the limit
  const valid = start.replace(/[\ud800-\udfff]/gu, "?");
  const { read } = new globalThis.TextEncoder().encodeInto(valid, new Uint8Array(_EXPLAIN_BYTES));
  return valid.slice(0, read);
}
