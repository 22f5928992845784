// Calls, and the retries that execute a batch of them exactly once.
import type { _Attempt, _Nodes, _Request } from "./nodes.js";
import { _Pace } from "./pace.js";
import { now, sleep } from "./time.js";
import { type _Problem, type _Value, decode, lost } from "./values.js";
import { _otherVisitor } from "./visitor.js";
import { _warnOnce } from "./warnings.js";

const _RENEWALS = 3; // requests in flight for one renewal
const _RENEWAL_PATIENCE = 30_000; // milliseconds for each of them

/** A renewal may be repeated, so it needs no session. */
export type _Kind = "write" | "query" | "renewal";

export type _Answer = _Problem | { values: _Value[]; index?: number };

export interface _Call {
  object: string;
  line: string;
  timeout: number;
  began: number;
  /** The deadline. */
  by: number;
  /** The user that it acts for. */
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
export function bytes({ line, acting }: _Call): number {
  return line.length * (/[\u0080-\uffff]/.test(line) ? 3 : 1) + 1 + (acting === undefined ? 0 : 3 * acting.length + 10);
}

/** Returns a call's line in a batch for several users. */
function lineWithUser({ line, acting }: _Call): string {
  if (acting === undefined) return line;
  const as = `"as":${JSON.stringify(acting)}`;
  return (line.startsWith("[") ? `[{${as}},` : `{${as},`) + line.slice(1);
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
  else
    c.end(
      c.maybe && problem.happened === false && !["script", "budget"].includes(problem.code)
        ? { ...problem, happened: null }
        : problem,
    );
}

/**
 * Sends a renewal until `ended` aborts. If its node is silent, it may be frozen or merely slow. So the request stays
 * open while another goes to the next node, and the first response counts.
 */
export function renew(nodes: _Nodes, call: _Call, ended: AbortSignal): Promise<void> {
  const interval = Math.min(nodes.firstTry(call.timeout), call.timeout / 3);
  return (async () => {
    for (let sent = 1; !ended.aborted; sent++) {
      const node = nodes.current;
      void new _Lane(nodes, "renewal", new _Pace(), ended).send([call], () => {});
      if (sent === _RENEWALS) return;
      await sleep(interval, ended);
      if (!ended.aborted) nodes.leave(node);
    }
  })();
}

/** Has one batch in flight at a time and, for writes, a session. */
export class _Lane {
  /** Of a batch: nginx's default limit, halved when a proxy rejects a batch. */
  sizeMax = 1 << 20;
  #nodes: _Nodes;
  #kind: _Kind;
  #pace: _Pace;
  #stop: AbortSignal | undefined;
  #session = 0;
  #serial = 1; // the sequence number of the batch's first call

  constructor(nodes: _Nodes, kind: _Kind, pace: _Pace, stop?: AbortSignal) {
    this.#nodes = nodes;
    this.#kind = kind;
    this.#pace = pace;
    this.#stop = stop;
  }

  /**
   * Retries a batch until its calls have ended, and reports each failed attempt. A call keeps its sequence number and
   * its bytes. If the node is too old for a batch with several users, it resolves while calls are left. These have had
   * no effect.
   */
  async send(calls: _Call[], report: () => void): Promise<void> {
    const timeout = Math.min(...calls.map((c) => c.timeout));
    let patience = this.#kind === "renewal" ? Math.min(timeout, _RENEWAL_PATIENCE) : this.#nodes.firstTry(timeout);
    for (let pause = 10, left; (left = this.#worthSending(calls)).length > 0;) {
      const began = now(),
        failed = await this.#attempt(calls, left, patience);
      const problems = [...failed.values()],
        unsent = !left.some((c) => c.maybe);
      if (problems[0]?.status === 413 && left.length > 1 && unsent) return this.#split(calls.length, left, report);
      if (problems[0]?.detail.startsWith('unknown option "as"')) {
        for (const c of left) c.inFlight = false;
        if (unsent) break;
        failed.forEach((problem, c) => failed.set(c, { ...problem, status: 503 })); // only a newer node can settle them
      }
      if (problems.some((p) => p.code === "session")) this.#session = 0; // it has expired, or is another visitor's
      if (problems.some((p) => p.code === "timeout")) this.#pace.lost();
      if (problems.some((p) => p.code === "overloaded")) this.#pace.overloaded();
      for (const [c, problem] of failed) if (!c.ended) fail(c, problem, this.#kind !== "write" || this.#session !== 0);
      if (left.every((c) => c.ended)) break;
      report();
      if (now() - began > 0.8 * patience) {
        patience *= 2; // the call or the network may be slow, not the node
      } else if (failed.size === left.length) {
        // otherwise the cluster is making progress
        await sleep(pause, this.#stop);
        pause = Math.min(2 * pause, 500, patience / 4);
      }
    }
    this.#serial += calls.length;
  }

  /**
   * Ends the calls that have waited until too little time is left, and returns the others. An outage is retried to the
   * end.
   */
  #worthSending(calls: _Call[]): _Call[] {
    const time = now();
    for (const c of calls) {
      const waited = !c.maybe && (c.last?.code ?? "overloaded") === "overloaded" && this.#kind !== "renewal";
      if (c.ended || !waited || c.by - time >= this.#pace.reserve(c.timeout)) continue;
      c.end(
        c.last ?? {
          code: "overloaded",
          detail: "the call waited for earlier ones until too little time was left",
          happened: false,
          status: 503,
        },
      );
    }
    return calls.filter((c) => !c.ended);
  }

  /**
   * Ends the calls that began for another visitor than the current one. If theirs is unknown, only queries may
   * continue.
   */
  #endOtherVisitors(calls: _Call[]) {
    const { visitor } = this.#nodes;
    if (visitor.current === undefined) return;
    for (const c of calls) {
      const owner: string | undefined = visitor.at(c.began) ?? (this.#kind === "query" ? visitor.current : undefined);
      if (!c.ended && c.acting === undefined && owner !== visitor.current) fail(c, _otherVisitor(), false);
    }
  }

  /** Sends a batch that a proxy has rejected as too large in two halves. */
  async #split(numbers: number, left: _Call[], report: () => void): Promise<void> {
    this.sizeMax = left.reduce((size, c) => size + bytes(c), 0) / 2;
    this.#serial += numbers;
    for (const c of left) c.inFlight = false;
    const first = left.slice(0, left.length >> 1);
    await this.send(first, report);
    if (first.every((c) => c.ended)) await this.send(left.slice(first.length), report);
  }

  /** Returns the request for a batch. If its calls act for different users, their lines name these. */
  #request(calls: _Call[]): _Request {
    const mixed = calls.some((c) => c.acting !== calls[0]!.acting),
      acting = mixed ? undefined : calls[0]!.acting;
    return {
      method: "POST",
      // "read" refuses writes.
      path: `calls?${this.#kind === "query" ? "read=linearizable&" : ""}${mixed ? "as=lines&" : ""}`,
      head: this.#kind === "write" ? { "Idempotency-Key": `${this.#session}.${this.#serial}` } : {},
      body: calls.map((c) => (c.ended ? "null" : mixed ? lineWithUser(c) : c.line)).join("\n"),
      acting,
      expects: acting === undefined ? this.#nodes.visitor.current : undefined,
    };
  }

  /**
   * Sends a batch to one node, and ends calls as their lines of the response arrive. Returns the problems of the
   * others.
   */
  async #attempt(calls: _Call[], left: _Call[], patience: number): Promise<Map<_Call, _Problem>> {
    const nodes = this.#nodes,
      failed = new Map<_Call, _Problem>(),
      by = Math.max(...left.map((c) => c.by));
    let sent = false;
    try {
      if (this.#kind === "write" && this.#session === 0) {
        this.#session = decode(
          await nodes.text({ method: "POST", path: "session?" }, { node: nodes.current, patience, by }),
        ).session;
        this.#serial = 1;
      }
      this.#endOtherVisitors(left);
      const live = left.filter((c) => !c.ended);
      if (live.length === 0) return failed;
      sent = true;
      for (const c of live) c.inFlight = true;
      // A call that has had no effect so far must hear that before its own deadline.
      const due = Math.min(by, ...live.filter((c) => !c.maybe).map((c) => c.by));
      const attempt: _Attempt = { node: nodes.current, patience, by, due, stop: this.#stop };
      await readAnswers(nodes.request(this.#request(calls), attempt), calls, failed);
      if (calls.some((c) => !c.ended && !failed.has(c))) throw new Error("the response is incomplete");
      // An overloaded object or leader is the same through every node.
      if ([...failed.values()].some((p) => p.status >= 503 && p.code !== "overloaded")) nodes.leave(attempt.node);
    } catch (e: _Value) {
      const problem = e.status ? e : lost(e);
      for (const c of calls)
        if (!c.ended && !failed.has(c)) failed.set(c, sent ? problem : { ...problem, happened: false });
    }
    return failed;
  }
}

/** Ends calls as their lines of a response arrive. Adds those that a retry may help to `failed`. */
async function readAnswers(response: AsyncGenerator<string, void>, calls: _Call[], failed: Map<_Call, _Problem>) {
  let position = -1;
  for await (const lines of response) {
    for (const { position: given, ...answer } of decode(`[${lines.trim().replaceAll("\n", ",")}]`)) {
      const c = calls[(position = given ?? position + 1)];
      if (!c || c.ended) continue;
      if (answer.values) c.end(answer);
      else if (retryable(answer)) failed.set(c, answer);
      else if (answer.code) fail(c, answer, false);
      answer.warnings?.forEach(_warnOnce);
    }
  }
}
