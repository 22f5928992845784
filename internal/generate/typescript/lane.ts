// Calls, and the retries that execute a batch of them exactly once.
import type { _Nodes } from "./nodes.js";
import { now, sleep } from "./time.js";
import { type _Problem, type _Value, decode, lost } from "./values.js";
import { _warnOnce } from "./warnings.js";

/** A renewal may be repeated, so it needs no session. */
export type _Kind = "write" | "query" | "renewal";

export type _Answer = _Problem | { values: _Value[]; index?: number };

export interface _Call {
  object: string;
  line: string;
  timeout: number;
  /** The deadline. */
  by: number;
  /** The user that it acts for. The calls of a batch have the same one. */
  acting: string | undefined;
  /** Set if later calls of this caller, or to this object for this user, must follow this one. */
  caller: unknown;
  inFlight: boolean;
  /** An earlier attempt may have taken effect. */
  maybe: boolean;
  ended: boolean;
  /** Why the last attempt failed. */
  last?: _Problem;
  end(answer: _Answer): void;
}

/** An upper bound of a call's size in a batch, in UTF-8. */
export function bytes({ line }: _Call): number {
  return line.length * (/[\u0080-\uffff]/.test(line) ? 3 : 1) + 1;
}

function retryable(problem: _Problem): boolean {
  return problem.status >= 503 || problem.code === "session";
}

/** Records a failed attempt, and ends the call unless it is to be retried. repeatable: it can't execute twice. */
function fail(c: _Call, problem: _Problem, repeatable: boolean) {
  c.maybe ||= problem.happened === null && problem.code !== "session";
  c.inFlight = false;
  if (retryable(problem) && (repeatable || !c.maybe)) c.last = problem;
  // Only the method's own error says anything about earlier attempts.
  else c.end(c.maybe && problem.happened === false && !["script", "budget"].includes(problem.code) ? { ...problem, happened: null } : problem);
}

/** Has one batch in flight at a time and, for writes, a session. */
export class _Lane {
  /** Of a batch: nginx's default limit, halved when a proxy rejects a batch. */
  sizeMax = 1 << 20;
  #nodes: _Nodes;
  #kind: _Kind;
  #session = 0;
  #serial = 1; // the sequence number of the batch's first call

  constructor(nodes: _Nodes, kind: _Kind) {
    this.#nodes = nodes;
    this.#kind = kind;
  }

  /** Retries a batch until its calls have ended, and reports each failed attempt. A call keeps its sequence number and its bytes. */
  async send(calls: _Call[], report: () => void): Promise<void> {
    const timeout = Math.min(...calls.map((c) => c.timeout)), renewal = this.#kind === "renewal";
    let patience = Math.min(this.#nodes.firstTry(timeout), renewal ? timeout / 3 : timeout);
    for (let pause = 10, left; (left = calls.filter((c) => !c.ended)).length > 0; ) {
      const began = now(), failed = await this.#attempt(calls, patience, Math.max(...left.map((c) => c.by)));
      const problems = [...failed.values()];
      if (problems[0]?.status === 413 && left.length > 1 && !left.some((c) => c.maybe)) return this.#split(calls.length, left, report);
      if (problems.some((p) => p.code === "session")) this.#session = 0; // it has expired
      for (const [c, problem] of failed) if (!c.ended) fail(c, problem, this.#kind !== "write" || this.#session !== 0);
      if (left.every((c) => c.ended)) break;
      report();
      if (now() - began > 0.8 * patience) {
        patience *= 2; // the call or the network may be slow, not the node
      } else {
        await sleep(pause);
        pause = Math.min(2 * pause, 500, patience / 4);
      }
    }
    this.#serial += calls.length;
  }

  /** Sends a batch that a proxy has rejected as too large in two halves. */
  async #split(numbers: number, left: _Call[], report: () => void): Promise<void> {
    this.sizeMax = left.reduce((size, c) => size + bytes(c), 0) / 2;
    this.#serial += numbers;
    for (const c of left) c.inFlight = false;
    await this.send(left.slice(0, left.length >> 1), report);
    await this.send(left.slice(left.length >> 1), report);
  }

  /** Sends a batch to one node, and ends calls as their lines of the response arrive. Returns the problems of the others. */
  async #attempt(calls: _Call[], patience: number, by: number): Promise<Map<_Call, _Problem>> {
    const nodes = this.#nodes, failed = new Map<_Call, _Problem>();
    let sent = false;
    try {
      if (this.#kind === "write" && this.#session === 0) {
        this.#session = decode(await nodes.text({ method: "POST", path: "session?" }, { node: nodes.current, patience, by })).session;
        this.#serial = 1;
      }
      sent = true;
      for (const c of calls) c.inFlight = true;
      const node = nodes.current, body = calls.map((c) => (c.ended ? "null" : c.line)).join("\n");
      const path = this.#kind === "query" ? "calls?read=linearizable&" : "calls?"; // the option refuses writes
      const head: Record<string, string> = this.#kind === "write" ? { "Idempotency-Key": `${this.#session}.${this.#serial}` } : {};
      let position = -1;
      for await (const lines of nodes.request({ method: "POST", path, head, body, acting: calls[0]!.acting }, { node, patience, by })) {
        for (const { position: given, ...answer } of decode(`[${lines.trim().replaceAll("\n", ",")}]`)) {
          const c = calls[(position = given ?? position + 1)];
          if (!c || c.ended) continue;
          if (answer.values) c.end(answer);
          else if (retryable(answer)) failed.set(c, answer);
          else if (answer.code) fail(c, answer, false);
          answer.warnings?.forEach(_warnOnce);
        }
      }
      if (calls.some((c) => !c.ended && !failed.has(c))) throw new Error("the response is incomplete");
      // An overloaded object or leader is the same through every node.
      if ([...failed.values()].some((p) => p.status >= 503 && p.code !== "overloaded")) nodes.leave(node);
    } catch (e: _Value) {
      const problem = e.status ? e : lost(e);
      for (const c of calls) if (!c.ended && !failed.has(c)) failed.set(c, sent ? problem : { ...problem, happened: false });
    }
    return failed;
  }
}
