// Lua values as JSON, and errors.

/* eslint-disable @typescript-eslint/no-explicit-any -- Lua values have no static type, and released programs rely on that */
/** A Lua value. */
export type _Value = any;
/* eslint-enable */

// The HTTP statuses that the client acts on. Those from _UNAVAILABLE up mean that a retry may help.
export const _UNAUTHORIZED = 401;
const _FORBIDDEN = 403;
export const _NOT_FOUND = 404;
const _REQUEST_TIMEOUT = 408;
export const _TOO_LARGE = 413;
const _TOO_MANY_REQUESTS = 429;
const _SERVER_ERROR = 500;
export const _UNAVAILABLE = 503;
export const _GATEWAY_TIMEOUT = 504;

export const _FROM_PROXY = "a proxy responded with status";

/** The error from a failed call. */
export class SyncshError extends Error {
  override name = "SyncshError";
  /** "script" if the method raised it, "denied", "timeout" and so on. */
  code!: string;
  /** A human-readable message. */
  detail!: string;
  /** Whether the call took effect; null if unknown. */
  happened!: boolean | null;
  /** What the method passed to error(), unless that was a string. */
  value?: _Value;
  /** The HTTP status. 503 and 504 mean that the cluster was unavailable. */
  status!: number;
  /** The log index of the call, or of the state that a query read; absent if it never ran. */
  index?: number;
  /** The Lua stack at the error. */
  traceback?: string;

  constructor(problem: _Problem) {
    // These codes say that the last attempt had no effect, but an earlier one may have had.
    const doubtful = problem.happened === null && ["no_leader", "overloaded", "closed"].includes(problem.code);
    super(`${problem.code}: ${problem.detail}${doubtful ? "; outcome unknown" : ""}`);
    Object.assign(this, problem);
  }

  /** Also accepts the errors of another copy of the client, as when a program both imports and requires it. */
  static override [globalThis.Symbol.hasInstance](value: unknown): boolean {
    if (super[globalThis.Symbol.hasInstance](value)) return true;
    const isSubclass = this !== SyncshError;
    return !isSubclass && value instanceof Error && value.name === "SyncshError";
  }
}

export interface _Problem {
  code: string;
  detail: string;
  happened: boolean | null;
  status: number;
  value?: _Value;
  index?: number;
  traceback?: string;
}

/** The error in a response, which may come from a proxy instead of a node. */
export function problemOf(status: number, text: string): _Problem {
  try {
    const problem = decode(text);
    if (problem.code && problem.status && "happened" in problem) return problem;
  } catch {
    // not JSON
  }
  let detail = `${_FROM_PROXY} ${status}`;
  if (status >= _SERVER_ERROR || status === _REQUEST_TIMEOUT) {
    return { code: "timeout", detail, happened: null, status: _GATEWAY_TIMEOUT };
  }
  if (status === _TOO_MANY_REQUESTS) return { code: "overloaded", detail, happened: false, status: _UNAVAILABLE };
  if (status === _TOO_LARGE) detail += ": raise its limit for request bodies (nginx: client_max_body_size)";
  return {
    code: { 401: "login", 403: "denied", 404: "not_found" }[status] ?? "bad_argument",
    detail,
    happened: false,
    status,
  };
}

export function lost(why: _Value): _Problem {
  const happened = why.cause?.code === "ECONNREFUSED" ? false : null; // then nothing was sent
  return {
    code: "timeout",
    detail: `no answer: ${why.cause?.message || why.message}`,
    happened,
    status: _GATEWAY_TIMEOUT,
  };
}

/** Returns what was thrown if it is a problem. Anything else is an error of the connection, or a malformed response. */
export function asProblem(thrown: _Value): _Problem {
  return thrown.status ? thrown : lost(thrown);
}

/** Whether a proxy has no route to a node. Some have none while its container restarts. */
export function _isUnrouted(problem: _Problem): boolean {
  return problem.detail === `${_FROM_PROXY} ${_NOT_FOUND}`;
}

/** Whether an error may pass once somebody logs in. */
export function _isRefusal(error: { status: number }): boolean {
  return error.status === _UNAUTHORIZED || error.status === _FORBIDDEN;
}

/** Returns a method's only value if `returns` is 1, and otherwise a list of at least so many. */
export function returned(values: _Value[], returns: number): _Value {
  while (values.length < returns) values.push(null);
  return returns === 1 ? values[0] : values;
}

// What JSON has no form for: docs/HTTP.md#values.
const FORMS: Record<string, (v: _Value) => _Value> = {
  $number: (v) => Number(v.replace("inf", "Infinity")),
  $bytes: (v) => Uint8Array.from(atob(v), (c) => c.charCodeAt(0)),
  $map: (v) => (stringKeys(v) ? Object.fromEntries(v) : new Map(v)),
};

function stringKeys(pairs: _Value[][]): boolean {
  return pairs.length > 0 && pairs.every(([key]) => typeof key === "string");
}

/** The form that an object with one key is. */
function form(v: _Value): string | undefined {
  const keys = v && typeof v === "object" ? Object.keys(v) : [];
  return keys.length === 1 && Object.hasOwn(FORMS, keys[0]!) ? keys[0] : undefined;
}

export function decode(text: string): _Value {
  if (!text.includes('{"$')) return JSON.parse(text);
  return JSON.parse(text, (_, v) => {
    const key = form(v);
    return key ? FORMS[key]!(v[key]) : v;
  });
}

// What to send in place of a type that Lua lacks. Times are in seconds, like now(), timers and deadlines.
const _REPLACEMENTS: Record<string, string> = {
  BigInt: "String(n)",
  Date: "seconds, as date.getTime() / 1000",
  Object: "{ ...object }",
  Set: "[...set]",
  "Temporal.Duration": 'seconds, as duration.total("seconds")',
  "Temporal.Instant": "seconds, as instant.epochMilliseconds / 1000",
  "Temporal.ZonedDateTime": "seconds, as time.epochMilliseconds / 1000",
};

/** Writes a value as JSON. Throws a TypeError for one that would not come back equal. */
export function encode(v: _Value): string {
  if (v === null || v === undefined) return "null";
  if (typeof v === "string" || typeof v === "boolean") return JSON.stringify(v);
  if (typeof v === "number") {
    if (!Number.isFinite(v)) return `{"$number":"${`${v}`.toLowerCase().replace("infinity", "inf")}"}`;
    return Math.abs(v) < 2 ** 53 ? `${v}` : v.toExponential(); // as an integer it would end in wrong digits
  }
  if (Array.isArray(v)) return `[${Array.from(v, encode).join()}]`;
  const type = Object.prototype.toString.call(v).slice(8, -1);
  if (type === "Uint8Array") {
    return `{"$bytes":"${btoa(Array.from(v, (b: number) => String.fromCharCode(b)).join(""))}"}`;
  }
  if (type === "Map") {
    if (stringKeys([...v])) {
      reject("a Map with only string keys would come back as an object: use Object.fromEntries(map)");
    }
    for (const key of v.keys()) {
      if (isText(key)) reject("a key that is valid UTF-8 would come back as a string: decode it");
    }
    return `{"$map":${encode([...v])}}`;
  }
  const prototype = Object.getPrototypeOf(v);
  if (type !== "Object" || (prototype && Object.getPrototypeOf(prototype))) {
    const advice = _REPLACEMENTS[type] ?? "an array, object, string or number";
    reject(`a ${v.constructor?.name ?? type} has no equivalent in Lua: send ${advice}`);
  }
  const entries = Object.entries(v).filter(([, x]) => x !== undefined);
  if (entries.length === 1 && Object.hasOwn(FORMS, entries[0]![0])) return `{"$map":${encode(entries)}}`;
  return `{${entries.map(([key, x]) => `${JSON.stringify(key)}:${encode(x)}`).join()}}`;
}

function isText(bytes: _Value): boolean {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes) !== undefined;
  } catch {
    return false;
  }
}

function reject(why: string): never {
  throw new globalThis.TypeError(why);
}
