// A call, and how its outcome reaches the caller.
import { after, now } from "./time.js";
import type { _Nodes } from "./nodes.js";
import { type _Problem, type _Value, _UNAVAILABLE, lost } from "./values.js";

const _UTF8_MAX = 3; // bytes for one UTF-16 code unit
const _USER_OVERHEAD = '{"as":""},'.length; // bytes that name a user in a line, besides the name

/**
 * A "query" is linearizable, and a "weak" one has the client's read mode. A renewal may be repeated, so it needs no
 * session.
 */
export type _Kind = "write" | "query" | "weak" | "renewal";

export type _Answer = _Problem | { values: _Value[]; index?: number };

export interface _CallOptions {
  object: string;
  /** The call as JSON. */
  line: string;
  timeout: number;
  nodes: _Nodes;
  /** From _Nodes.begin(). It tells whom the call is for. */
  began: number;
  /** The user that it acts for. */
  acting: string | undefined;
  /** Set if later calls of this caller, or with the same subject, must follow this one. */
  caller: object | undefined;
}

/** A call from its start until it ends, which is at its deadline at the latest. */
export class _Call {
  readonly object: string;
  readonly line: string;
  readonly timeout: number;
  readonly acting: string | undefined;
  readonly caller: object | undefined;
  readonly began: number;
  readonly deadline: number;
  /** Resolves when it has ended, and never rejects. */
  readonly answer: Promise<_Answer>;
  /** It has been sent, and that attempt has not failed. */
  sent = false;
  /** An earlier attempt may have taken effect. */
  mayHaveHappened = false;
  ended = false;
  /** Its method has returned or raised. Any other error may come from a node that has logged nothing. */
  hasRun = false;
  /** It has ended with an unknown outcome. */
  couldStillRun = false;
  /** Why the last attempt failed. */
  lastProblem: _Problem | undefined;
  #resolve!: (answer: _Answer) => void;
  #timer: ReturnType<typeof after>;

  constructor({ object, line, timeout, nodes, began, acting, caller }: _CallOptions) {
    this.object = object;
    this.line = line;
    this.timeout = timeout;
    this.acting = acting;
    this.caller = caller;
    this.began = began;
    this.deadline = now() + timeout;
    this.answer = new Promise((resolve) => (this.#resolve = resolve));
    this.#timer = after(timeout, () => this.#expire(nodes));
  }

  /** Stands for its object and user. Different users' calls need no order. */
  get subject(): string {
    return this.acting === undefined ? this.object : `${this.object}\0${this.acting}`;
  }

  /** An upper bound of the bytes that it takes in a batch, including its newline. */
  get size(): number {
    const isAscii = !/[\u0080-\uffff]/.test(this.line);
    const lineSize = isAscii ? this.line.length : _UTF8_MAX * this.line.length;
    const userSize = this.acting === undefined ? 0 : _UTF8_MAX * this.acting.length + _USER_OVERHEAD;
    return lineSize + userSize + 1;
  }

  /** Returns its line for a batch with several users. */
  lineWithUser(): string {
    if (this.acting === undefined) return this.line;
    const user = `"as":${JSON.stringify(this.acting)}`;
    const rest = this.line.slice(1);
    return this.line.startsWith("[") ? `[{${user}},${rest}` : `{${user},${rest}`;
  }

  end(answer: _Answer) {
    this.ended = true;
    this.hasRun = "values" in answer || answer.code === "script";
    this.couldStillRun = "happened" in answer && answer.happened === null;
    clearTimeout(this.#timer);
    this.#resolve(answer);
  }

  /** Records a failed attempt, and ends the call unless it is to be retried. repeatable: it can't execute twice. */
  fail(problem: _Problem, { repeatable }: { repeatable: boolean }) {
    this.sent = false;
    if (problem.happened === null && problem.code !== "session") this.mayHaveHappened = true;
    if (isRetryable(problem) && (repeatable || !this.mayHaveHappened)) {
      this.lastProblem = problem;
      return;
    }
    // Only the method's own error says anything about earlier attempts.
    const fromMethod = problem.code === "script" || problem.code === "budget";
    const unknown = this.mayHaveHappened && problem.happened === false && !fromMethod;
    this.end(unknown ? { ...problem, happened: null } : problem);
  }

  #expire(nodes: _Nodes) {
    const problem = this.lastProblem ?? lost({ message: `waited ${this.timeout} ms` });
    const unknown = this.sent || this.mayHaveHappened;
    this.end(nodes.final({ ...problem, happened: unknown ? null : false }, this.deadline - this.timeout, this.timeout));
  }
}

export function isRetryable(problem: _Problem): boolean {
  return problem.status >= _UNAVAILABLE || problem.code === "session";
}

/** Returns the bytes that calls take in a batch. */
export function sizeOf(calls: _Call[]): number {
  return calls.reduce((size, call) => size + call.size, 0);
}
