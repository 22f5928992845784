// Written by `syncsh generate ts`: run that again instead of editing this.
/* eslint-disable */

/** An error of a call. */
export class SyncshError extends Error {
  override name = "SyncshError";
  /** Which error it is: "script" if the method raised it, "denied", "timeout" and so on. */
  code!: string;
  /** What is wrong, for people. */
  detail!: string;
  /** Whether the call has happened; null: nobody knows. */
  happened!: boolean | null;
  /** What the method gave to error(), if that was no text. */
  value?: any;
  /** The HTTP status. 503 and 504 mean that the cluster was unavailable. */
  status!: number;

  constructor(problem: Problem) {
    super(`${problem.code}: ${problem.detail}`);
    Object.assign(this, problem);
  }
}

/** What became of a place. A "picture" is all that is there now. */
export interface Change { kind: "picture" | "change" | "removed"; index: number; object: string; path: any[]; value?: any }

/** What a method gave to emit(). */
export interface Emitted { kind: "event"; number: number; index: number; object: string; topic: string; values: any[] }

interface Problem { code: string; detail: string; happened: boolean | null; status: number; value?: any }
interface Call {
  line: string;
  timeout: number;
  by: number; // deadline
  inFlight: boolean;
  maybe: boolean; // an earlier attempt may have taken effect
  ended: boolean;
  last?: Problem; // why the last attempt failed
  end(answer: any): void;
}
/** Limits of one attempt: the milliseconds that a node has to respond, and the deadline. */
interface _Limits { patience: number; by: number }
type Ask = (path: string, head: Record<string, string>, body: string, limits: _Limits) => AsyncGenerator<string, void>;

const TRY = 3000; // milliseconds for one node to answer
const SPEED = 500; // bytes of a request that need a millisecond more, at worst
const SILENCE = 4000, SILENCE_OLD = 40_000; // of a watch: heartbeats come every second, from older nodes every 15
const _NEAR = 50; // a request that takes longer starts a search for a nearer node
const _SEEK = 5000, _SEEK_MAX = 300_000; // between two searches; it doubles
const LINES = 1024, SIZE = 1 << 20; // limits of a batch; 1 MiB is nginx's default limit for a body

/** A cluster. A program needs one. */
export class Cluster {
  #nodes: string[];
  #login: Record<string, string> = {};
  #last = ""; // the node that responded to a batch last
  #seekAt = 0;
  #seekWait = _SEEK;
  #timeout: number;
  #calls: ReturnType<typeof lane>;
  #queries: ReturnType<typeof lane>;

  /**
   * @param target "host:port,host:port", or the line that `syncsh user add` has printed, for HTTPS, or the address that
   *   `syncsh web` has; without it SYNCSH_CONNECT counts. A browser gives the path at which its own server passes requests
   *   on, such as "/syncsh".
   * @param timeout for how many milliseconds a call is tried, at one node after the other
   */
  constructor(target?: string, timeout = 10_000) {
    target ??= (globalThis as any).process?.env.SYNCSH_CONNECT || "127.0.0.1:7400";
    const [, scheme, login, nodes] = /^(?:(syncsh|https?):\/\/)?(?:(.*)@)?(.*)$/.exec(target!.trim())!;
    if (login) this.#login = { Authorization: "Basic " + btoa(login) };
    const protocol = scheme === "https" || (login && scheme !== "http") ? "https" : "http";
    const listed = nodes!.split(",").map((n) => n.trim()).filter((n) => n);
    this.#nodes = listed.map((n) => (/^(https?:|\/)/.test(n) ? n : `${protocol}://${n}`).replace(/\/+$/, ""));
    this.#timeout = timeout;
    const nodesOf = { ask: this.#ask.bind(this), leave: () => this.#leave(this.#last), firstTry: this.#firstTry.bind(this) };
    this.#calls = lane(nodesOf, true);
    this.#queries = lane(nodesOf, false);
  }

  /** Calls a method that changes something, once. Returns its value, or a list of so many. */
  call(object: string, method: string, args: any[], returns = 1, timeout = this.#timeout): Promise<any> {
    return this.#calls([object, method, ...args], returns, timeout);
  }

  /** Calls a method that changes nothing. */
  query(object: string, method: string, args: any[], returns = 1, timeout = this.#timeout): Promise<any> {
    return this.#queries([object, method, ...args], returns, timeout);
  }

  /** Creates an object with the methods of another and a state of its own. */
  async create(object: string, prototype: string): Promise<void> {
    await this.#calls({ create: object, prototype }, 0, this.#timeout);
  }

  /** Removes an object and its state. */
  async drop(object: string): Promise<void> {
    await this.#calls({ drop: object }, 0, this.#timeout);
  }

  /**
   * Follows a place in the state of an object: what is there, then what becomes of it. Steps may be missing, the last never is.
   * It ends with the loop that reads it, or with return(), also while that waits.
   */
  watch(object: string, ...path: any[]): AsyncGenerator<Change, void> {
    const keys = path.map((key) => encode(key).replaceAll("/", "\\u002f")); // proxies decode %2F
    return this.#follow("/" + [object, ...keys].map(encodeURIComponent).join("/") + "?", "");
  }

  /** Follows the events of a topic, "*" for all: each once, from now on or those after a number. It ends as watch does. */
  events(topic: string, after?: number): AsyncGenerator<Emitted, void> {
    return this.#follow(`?topic=${encodeURIComponent(topic)}&`, `${after ?? ""}`);
  }

  /** Milliseconds to give the first node, so that time is left for the others. */
  #firstTry(timeout: number): number {
    return Math.min(TRY, timeout / Math.min(this.#nodes.length, 3));
  }

  /** Sends further requests to the next node, unless another request has already moved on. */
  #leave(node: string) {
    if (this.#nodes[0] !== node) return;
    this.#nodes.push(this.#nodes.shift()!);
    this.#seekAt = now() + _SEEK;
    this.#seekWait = _SEEK;
  }

  /** Probes all nodes in the background, and moves to a ready one that is twice as fast as the present one. */
  #seekNearer() {
    const began = now(), present = this.#nodes[0]!;
    if (this.#nodes.length === 1 || began < this.#seekAt) return;
    this.#seekAt = began + this.#seekWait;
    this.#seekWait = Math.min(2 * this.#seekWait, _SEEK_MAX);
    const end = new AbortController(), timer = after(TRY, () => end.abort());
    const probe = async (node: string) => {
      const { ok } = await fetch(`${node}/readyz`, { signal: end.signal });
      if (node !== present) {
        if (!ok) return;
        await sleep(now() - began + _NEAR / 2, end.signal);
        if (!end.signal.aborted && this.#nodes[0] === present) this.#nodes.unshift(...this.#nodes.splice(this.#nodes.indexOf(node)));
      }
      end.abort();
    };
    void Promise.allSettled(this.#nodes.map(probe)).then(() => clearTimeout(timer));
  }

  /** Asks the node that answered last, and yields its answer as it comes. After an error the next request goes to another one. */
  async *#ask(path: string, head: Record<string, string>, body: string | null, limits: _Limits, stop?: AbortSignal): AsyncGenerator<string, void> {
    const node = this.#nodes[0]!, end = new AbortController(), text = new TextDecoder(), began = now();
    stop?.addEventListener("abort", () => end.abort(), { signal: end.signal });
    const within = (ms: number, what: Promise<any>) => {
      const timer = after(Math.min(ms, limits.by - now()), () => end.abort(new Error("timed out")));
      return what.finally(() => clearTimeout(timer));
    };
    // The node times out first, because it knows better what became of a call.
    const timeout = Math.ceil(Math.max(Math.min(limits.patience, 0.9 * (limits.by - now()), 3_600_000), 1));
    let problem: Problem, silence = limits.patience + Math.min(limits.patience / 4, 1000);
    try {
      const headers = { ...this.#login, Prefer: "values=exact, heartbeat=1", ...head };
      const init = { method: body === null ? "GET" : "POST", headers, body, signal: end.signal };
      const r = await within(silence + (body?.length ?? 0) / SPEED, fetch(`${node}/v1/${path}timeout=${timeout}ms`, init));
      if (r.ok && body !== null && now() - began > _NEAR) this.#seekNearer();
      if (r.ok && body === null) silence = r.headers.get("Preference-Applied") === "heartbeat=1" ? SILENCE : SILENCE_OLD;
      for (const reader = r.ok && r.body.getReader(); reader; ) {
        const { value, done } = await within(silence, reader.read());
        if (done) return body === null ? this.#leave(node) : undefined; // a node that ends a watch is out of service
        yield text.decode(value, { stream: true });
        if (body !== null) this.#last = node;
      }
      problem = problemOf(r.status, await within(silence, r.text()));
    } catch (e) {
      problem = lost(e);
    } finally {
      end.abort();
    }
    if (stop?.aborted) return; // that is no error of the node
    this.#leave(node);
    throw problem;
  }

  #follow(what: string, last: string): AsyncGenerator<any, void> {
    const stop = new AbortController(), steps = this.#steps(what, last, stop.signal), end = steps.return.bind(steps);
    steps.return = (value) => {
      stop.abort(); // or it would wait for the next step
      return end(value);
    };
    return steps;
  }

  async *#steps(what: string, last: string, stop: AbortSignal): AsyncGenerator<any, void> {
    const limits = { patience: this.#firstTry(this.#timeout), by: now() + this.#timeout };
    for (; !stop.aborted; await sleep(Math.min(250, limits.patience / 10), stop)) {
      try {
        let text = "";
        for await (const part of this.#ask("watch" + what, last ? { "Last-Event-ID": last } : {}, null, limits, stop)) {
          const messages = (text + part).split("\n\n");
          text = messages.pop()!; // not complete yet
          for (const m of messages) {
            const field = (name: string) => m.split("\n").find((line) => line.startsWith(name))?.slice(name.length);
            const steps = decode(field("data: ") ?? "[]");
            last = field("id: ") ?? last;
            Object.assign(limits, { patience: TRY, by: Infinity }); // it has begun: an outage doesn't end it
            yield* steps;
          }
        }
      } catch (e: any) {
        if (!e.status) throw e;
        if (e.status < 503 || now() + limits.patience / 10 > limits.by) throw new SyncshError(e);
      }
    }
  }
}

/** Sends calls, one request after the other. What is called meanwhile goes into the next one. */
function lane(nodes: { ask: Ask; leave(): void; firstTry(timeout: number): number }, keyed: boolean) {
  let session = 0, serial = 1; // with keyed: the first call of the batch has this number in the session, and happens once
  let sizeMax = SIZE; // halved when a proxy rejects a batch
  let running = false;
  const waiting: Call[] = [];

  async function run() {
    await null; // for what else is called now
    while (waiting.length > 0) {
      let n = 1;
      for (let size = bytes(waiting[0]!); n < waiting.length && n < LINES && (size += bytes(waiting[n]!)) <= sizeMax; ) n++;
      await retry(waiting.splice(0, n));
      serial += n;
    }
    running = false;
  }

  /** Retries a batch until its calls have ended. A call keeps its number and its bytes. */
  async function retry(calls: Call[]) {
    let patience = nodes.firstTry(Math.min(...calls.map((c) => c.timeout)));
    for (let pause = 10, left; (left = calls.filter((c) => !c.ended)).length > 0; ) {
      const began = now(), answers = await send(calls, { patience, by: Math.max(...left.map((c) => c.by)) });
      for (const c of calls) c.inFlight = false;
      if (answers[0].status === 413 && left.length > 1 && !left.some((c) => c.maybe)) {
        sizeMax = left.reduce((size, c) => size + bytes(c), 0) / 2;
        waiting.unshift(...left);
        return;
      }
      calls.forEach((c, i) => c.ended || settle(c, answers[i], !keyed || session !== 0));
      if (now() - began > 0.8 * patience) {
        patience *= 2; // the call or the network may be slow, not the node
      } else if (left.some((c) => !c.ended)) {
        await sleep(pause);
        pause = Math.min(2 * pause, 500, patience / 4);
      }
    }
  }

  /** Sends calls once. Returns an answer or a problem for each. */
  async function send(calls: Call[], limits: _Limits): Promise<any[]> {
    const post = async (path: string, body: string, head = {}) => {
      let text = "";
      for await (const part of nodes.ask(path, head, body, limits)) text += part;
      return text;
    };
    let sent = false;
    try {
      if (keyed && session === 0) {
        session = decode(await post("session?", "")).session;
        serial = 1;
      }
      sent = true;
      for (const c of calls) c.inFlight = true;
      const body = calls.map((c) => (c.ended ? "null" : c.line)).join("\n");
      const text = keyed
        ? await post("calls?", body, { "Idempotency-Key": `${session}.${serial}` })
        : await post("calls?read=linearizable&", body); // which refuses what changes something
      const answers = text.split("\n").slice(0, -1).map(decode); // each has an end
      if (answers.length < calls.length || !answers.every((a) => a.values || a.code)) throw new Error("the answer has no end");
      if (answers.some((a) => a.code === "session")) session = 0; // it has expired
      else if (answers.some((a) => a.status >= 503)) nodes.leave();
      return answers;
    } catch (e: any) {
      const problem = e.status ? e : lost(e);
      return calls.map(() => (sent ? problem : { ...problem, happened: false }));
    }
  }

  return async (call: unknown, returns: number, timeout: number): Promise<any> => {
    const line = encode(call);
    const answer = await new Promise<any>((resolve) => {
      const end = (answer: any) => {
        c.ended = true;
        clearTimeout(timer);
        resolve(answer);
      };
      const c: Call = { line, timeout, by: now() + timeout, inFlight: false, maybe: false, ended: false, end };
      const timer = after(timeout, () => {
        end({ ...(c.last ?? lost({ message: `waited ${timeout} ms` })), happened: c.inFlight || c.maybe ? null : false });
      });
      waiting.push(c);
      if (!running) void run();
      running = true;
    });
    const { values } = answer;
    if (!values) throw new SyncshError(answer);
    while (values.length < returns) values.push(null);
    return returns === 1 ? values[0] : values;
  };
}

/** An upper bound of a call's size in a batch, in UTF-8. */
function bytes({ line }: Call): number {
  return line.length * (/[\u0080-\uffff]/.test(line) ? 3 : 1) + 1;
}

/** Ends a call with an answer, unless it is to be tried again. safe: it can't happen twice then. */
function settle(c: Call, a: any, safe: boolean) {
  c.maybe ||= a.happened === null && a.code !== "session";
  if ((a.status >= 503 || a.code === "session") && (safe || !c.maybe)) c.last = a;
  // What refuses the last try says nothing of those before it, unless it is the method.
  else c.end(c.maybe && a.happened === false && a.code !== "script" && a.code !== "budget" ? { ...a, happened: null } : a);
}

/** The error in a response, which may come from a proxy instead of a node. */
function problemOf(status: number, text: string): Problem {
  try {
    const problem = decode(text);
    if (problem.code && problem.status && "happened" in problem) return problem;
  } catch {
    // not JSON
  }
  let detail = `a proxy responded with status ${status}`;
  if (status >= 500 || status === 408) return { code: "timeout", detail, happened: null, status: 504 };
  if (status === 429) return { code: "overloaded", detail, happened: false, status: 503 };
  if (status === 413) detail += ": raise its limit for request bodies (nginx: client_max_body_size)";
  return { code: { 401: "login", 403: "denied", 404: "not_found" }[status] ?? "bad_argument", detail, happened: false, status };
}

function lost(why: any): Problem {
  const happened = why.cause?.code === "ECONNREFUSED" ? false : null; // then nothing was sent
  return { code: "timeout", detail: `no answer: ${why.cause?.message || why.message}`, happened, status: 504 };
}

function now(): number {
  return performance.now();
}

function after(ms: number, run: () => void) {
  return setTimeout(run, Math.max(0, Math.min(ms, 2 ** 31 - 1))); // a longer timer would fire at once
}

/** Waits for so many milliseconds, or until a signal aborts. */
function sleep(ms: number, stop?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      stop?.removeEventListener("abort", done);
      resolve();
    };
    const timer = after(stop?.aborted ? 0 : ms, done);
    stop?.addEventListener("abort", done);
  });
}

// What JSON has no form for: docs/HTTP.md#values.
const FORMS: Record<string, (v: any) => any> = {
  $number: (v) => Number(v.replace("inf", "Infinity")),
  $bytes: (v) => Uint8Array.from(atob(v), (c) => c.charCodeAt(0)),
  $map: (v) => (stringKeys(v) ? Object.fromEntries(v) : new Map(v)),
};

function stringKeys(pairs: any[][]): boolean {
  return pairs.length > 0 && pairs.every(([key]) => typeof key === "string");
}

/** The form that an object with one key is. */
function form(v: any): string | undefined {
  const keys = v && typeof v === "object" ? Object.keys(v) : [];
  return keys.length === 1 && Object.hasOwn(FORMS, keys[0]!) ? keys[0] : undefined;
}

function decode(text: string): any {
  if (!text.includes('{"$')) return JSON.parse(text);
  return JSON.parse(text, (_, v) => {
    const key = form(v);
    return key ? FORMS[key]!(v[key]) : v;
  });
}

/** Writes a value as JSON. Throws a TypeError for one that would not come back equal. */
function encode(v: any): string {
  if (v === null || v === undefined) return "null";
  if (typeof v === "string" || typeof v === "boolean") return JSON.stringify(v);
  if (typeof v === "number") {
    if (!Number.isFinite(v)) return `{"$number":"${`${v}`.toLowerCase().replace("infinity", "inf")}"}`;
    return Math.abs(v) < 2 ** 53 ? `${v}` : v.toExponential(); // as an integer it would end in wrong digits
  }
  if (Array.isArray(v)) return `[${Array.from(v, encode).join()}]`;
  const type = Object.prototype.toString.call(v).slice(8, -1);
  if (type === "Uint8Array") return `{"$bytes":"${btoa(Array.from(v, (b: number) => String.fromCharCode(b)).join(""))}"}`;
  if (type === "Map") {
    if (stringKeys([...v])) reject("a Map with only string keys would come back as an object: use Object.fromEntries(map)");
    for (const key of v.keys()) if (isText(key)) reject("a key that is valid UTF-8 would come back as a string: decode it");
    return `{"$map":${encode([...v])}}`;
  }
  const prototype = Object.getPrototypeOf(v);
  if (type !== "Object" || (prototype && Object.getPrototypeOf(prototype))) {
    const advice = { Set: "[...set]", Date: "date.getTime()", BigInt: "String(n)", Object: "{ ...object }" }[type];
    reject(`a ${v.constructor?.name ?? type} has no equivalent in Lua: send ${advice ?? "an array, object, string or number"}`);
  }
  const entries = Object.entries(v).filter(([, x]) => x !== undefined);
  if (entries.length === 1 && Object.hasOwn(FORMS, entries[0]![0])) return `{"$map":${encode(entries)}}`;
  return `{${entries.map(([key, x]) => `${JSON.stringify(key)}:${encode(x)}`).join()}}`;
}

function isText(bytes: any): boolean {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes) !== undefined;
  } catch {
    return false;
  }
}

function reject(why: string): never {
  throw new globalThis.TypeError(why);
}

// Leases: a lock or a job, renewed in the background.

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
}

/** Calls renew four times per ttl. Aborts `lost` when it returns false, or has not succeeded for a ttl. Returns what stops it. */
function keep(sent: number, ttl: number, lost: AbortController, name: string, renew: (timeout: number) => Promise<boolean>): () => void {
  const ended = new AbortController(), ms = ttl * 1000;
  const lose = () => lost.abort(new SyncshError({ code: "lock_lost", detail: `${name} could not be renewed in time`, happened: null, status: 409 }));
  let expires = sent + ms, timer = after(expires - now(), lose);
  void (async () => {
    for (;;) {
      await sleep(ms / 4, ended.signal);
      if (ended.signal.aborted || now() >= expires) return;
      sent = now(); // the cluster counts from later, so we give up first
      const kept = await renew(expires - sent).catch(() => null); // without a response it is valid until it expires
      if (ended.signal.aborted || now() >= expires) return;
      if (kept === false) return lose();
      if (kept) {
        clearTimeout(timer);
        expires = sent + ms;
        timer = after(expires - now(), lose);
      }
    }
  })();
  return () => {
    ended.abort();
    clearTimeout(timer);
    if (now() >= expires) lose(); // the event loop was blocked
  };
}

interface _Wait {
  path: [string, ...unknown[]];
  /** Whether a value at the path is worth another attempt. */
  promising(value: unknown): boolean;
  interval: number;
  by: number;
  /** Whether a node has responded before: then outages are outlasted. */
  connected: boolean;
  signal: AbortSignal | undefined;
}

/** Repeats an attempt whenever a watch suggests that it may succeed. Resolves to null at the deadline or when aborted. */
async function until<T>(cluster: Cluster, wait: _Wait, attempt: () => Promise<T | null>): Promise<T | null> {
  let wake = new AbortController(), changes: ReturnType<Cluster["watch"]> | undefined;
  const nudge = () => wake.abort();
  const follow = async (steps: NonNullable<typeof changes>) => {
    for await (const { value } of steps) if (wait.promising(value ?? null)) nudge();
  };
  wait.signal?.addEventListener("abort", nudge);
  try {
    while (!wait.signal?.aborted) {
      wake = new AbortController();
      try {
        const result = await attempt();
        wait.connected = true;
        if (result !== null || now() >= wait.by) return result;
      } catch (e) {
        if (!(e instanceof SyncshError) || e.status < 503 || !wait.connected || now() >= wait.by) throw e;
        continue;
      }
      if (!changes) follow((changes = cluster.watch(...wait.path))).catch(() => {}); // polling remains
      await sleep(Math.min(wait.interval, wait.by - now()), wake.signal);
    }
    return null;
  } finally {
    wait.signal?.removeEventListener("abort", nudge);
    void changes?.return();
  }
}

/** Runs `work` while it holds a lock of the object. The generated class has it as a method, hold. */
export async function holdLock<T>(cluster: Cluster, object: string, name: string, work: (lock: HeldLock) => T, options: HoldOptions = {}): Promise<Awaited<T>> {
  const { owner = `${Date.now().toString(36)}:${Math.random().toString(36).slice(2)}`, ttl = 10, wait = Infinity, signal } = options;
  const patience = Math.max(ttl, 5); // for how long a place in line is kept
  let sent = 0, holder: string | null = null, token: number | null = null;
  const release = () => cluster.call(object, "release", [name, owner, token], 1, Math.min(ttl, 10) * 1000).catch(() => null); // or it expires
  const promising = (value: unknown) => value === null || value === owner;
  try {
    const line: _Wait = { path: [object, "held", name, "owner"], promising, interval: (patience * 1000) / 3, by: now() + wait * 1000, connected: false, signal };
    token = await until<number>(cluster, line, async () => {
      sent = now();
      const args = wait === 0 ? [name, owner, ttl] : [name, owner, ttl, patience];
      const values = await cluster.call(object, wait === 0 ? "try_acquire" : "acquire", args, 2);
      holder = values[1];
      return values[0];
    });
  } finally {
    if (token === null && wait !== 0 && holder !== null) await release(); // the place in line
  }
  if (token === null) {
    signal?.throwIfAborted();
    throw new SyncshError({ code: "locked", detail: `${name} is held by ${holder}`, happened: false, status: 409, value: holder });
  }

  const lost = new AbortController(), abort = () => lost.abort(signal?.reason);
  const stop = keep(sent, ttl, lost, name, async (timeout) => (await cluster.call(object, "prolong", [name, owner, ttl], 1, timeout)) === token);
  signal?.addEventListener("abort", abort);
  let result: Awaited<T>;
  try {
    signal?.throwIfAborted();
    result = await work({ token, signal: lost.signal });
  } catch (e) {
    throw e instanceof Error && e.name === "AbortError" && lost.signal.aborted ? lost.signal.reason : e;
  } finally {
    signal?.removeEventListener("abort", abort);
    stop();
    if ((await release()) === false) lost.abort(new SyncshError({ code: "lock_lost", detail: `${name} was taken away`, happened: null, status: 409 }));
  }
  if (lost.signal.reason instanceof SyncshError) throw lost.signal.reason;
  return result;
}

/** Passes the jobs of a queue to `work`, one at a time. The generated class has it as a method, consume. */
export async function consumeQueue<T>(cluster: Cluster, object: string, work: (job: ReservedJob<T>) => unknown, options: ConsumeOptions = {}): Promise<void> {
  const { seconds = 30, delay = 1, signal, onError = (error: unknown) => console.error(error) } = options;
  const wait: _Wait = { path: [object, "ready_count"], promising: (count) => !!count, interval: 5000, by: Infinity, connected: false, signal };
  for (;;) {
    let sent = 0;
    const reserved = await until<ReservedJob<T>>(cluster, wait, async () => {
      if (sent !== 0 && (await cluster.query(object, "empty", []))) return null; // an idle consumer writes nothing
      sent = now();
      return cluster.call(object, "reserve", [seconds]);
    });
    if (reserved === null) return;
    const lost = new AbortController(), job = { ...reserved, signal: lost.signal };
    const stop = keep(sent, seconds, lost, `job ${job.id}`, (timeout) => cluster.call(object, "extend", [job.receipt, seconds], 1, timeout));
    let failed = false;
    try {
      await work(job);
    } catch (error) {
      failed = true;
      onError(error, job);
    } finally {
      stop();
      await cluster.call(object, failed ? "fail" : "ack", failed ? [job.receipt, delay] : [job.receipt]).catch(() => {}); // or it is delivered again
    }
  }
}

/**
 * Named barriers: each party waits until all have arrived. A barrier that does not fill
 * in time breaks and can be reused. Each round has an increasing number, its generation.
 *
 * Writes are O(log n). Limits: 1,000 barriers in use, 1,000 parties each. Outcomes are
 * kept for an hour, up to 1,000,000 of them.
 *
 * Events: `open` (name, generation), `broken` (name, generation).
 */
export class Barrier {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "barrier") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /**
   * Records that `party` has arrived at a barrier of `parties`. The first arrival starts a
   * round, which breaks after `ttl` seconds. Returns the generation and "open" if all have
   * arrived; otherwise "waiting" and the seconds left.
   */
  arrive(name: string, party: string, parties: number, ttl: number): Promise<[generation: number, outcome: "open" | "waiting", seconds: number | null]> {
    return this.#cluster.call(this.#name, "arrive", [name, party, parties, ttl], 3);
  }

  /** Breaks a round that has timed out. Called by a timer. */
  expire(name: string, generation: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [name, generation]);
  }

  /** Discards one outcome, or all that are an hour old. Called by a timer. */
  forget(generation?: number | null): Promise<null> {
    return this.#cluster.call(this.#name, "forget", [generation]);
  }

  /** Withdraws an arrival. Returns whether `party` was waiting. */
  leave(name: string, party: string): Promise<boolean> {
    return this.#cluster.call(this.#name, "leave", [name, party]);
  }

  /** Returns how a round ended; nil if it has not, or ended too long ago. */
  outcome(generation: number): Promise<"open" | "broken" | null> {
    return this.#cluster.query(this.#name, "outcome", [generation]);
  }

  /** Returns how many parties have arrived, and how many are expected. */
  status(name: string): Promise<[arrived: number, parties: number]> {
    return this.#cluster.query(this.#name, "status", [name], 2);
  }
}

/** A counter that every node agrees on. Every method is O(1). */
export class Counter {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "counter") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Adds `by` and returns the new value. */
  add(by: number): Promise<number> {
    return this.#cluster.call(this.#name, "add", [by]);
  }

  /** Returns the value. */
  get(): Promise<number> {
    return this.#cluster.query(this.#name, "get", []);
  }

  /** Adds `by` (default 1) and returns the new value. */
  inc(by?: number | null): Promise<number> {
    return this.#cluster.call(this.#name, "inc", [by]);
  }

  /** Sets the value and returns the one before. */
  set(value: number): Promise<number> {
    return this.#cluster.call(this.#name, "set", [value]);
  }

  /** Subtracts `by` and returns the new value. */
  sub(by: number): Promise<number> {
    return this.#cluster.call(this.#name, "sub", [by]);
  }
}

/**
 * A dictionary with string, number and boolean keys, of up to 100,000 entries. They are
 * in `dict.data`, in key order, readable from anywhere. Single entries cost O(log n),
 * pages O(limit * log n).
 */
export class Dict {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "dict") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Removes all entries. Charged as O(1). */
  clear(): Promise<null> {
    return this.#cluster.call(this.#name, "clear", []);
  }

  /** Returns whether `key` has a value. */
  contains(key: string | number | boolean): Promise<boolean> {
    return this.#cluster.query(this.#name, "contains", [key]);
  }

  /** Returns the value of `key`, or `default` if it has none. */
  get(key: string | number | boolean, default_?: any): Promise<any> {
    return this.#cluster.query(this.#name, "get", [key, default_]);
  }

  /** Returns the same page as `keys`, as a list of {key, value}. */
  items(limit?: number | null, after_key?: string | number | boolean | null): Promise<Array<Array<any>>> {
    return this.#cluster.query(this.#name, "items", [limit, after_key]);
  }

  /** Returns up to `limit` (default 1000) keys after `after_key`, in order. */
  keys(limit?: number | null, after_key?: string | number | boolean | null): Promise<Array<string | number | boolean>> {
    return this.#cluster.query(this.#name, "keys", [limit, after_key]);
  }

  /** Returns the number of entries. O(1). */
  len(): Promise<number> {
    return this.#cluster.query(this.#name, "len", []);
  }

  /** Removes `key` and returns its value, or `default` if it had none. */
  pop(key: string | number | boolean, default_?: any): Promise<any> {
    return this.#cluster.call(this.#name, "pop", [key, default_]);
  }

  /** Replaces all entries with `entries` (default: none). O(n). */
  reset(entries?: any): Promise<null> {
    return this.#cluster.call(this.#name, "reset", [entries]);
  }

  /** Stores `value` under `key` (nil removes it) and returns the previous value. */
  set(key: string | number | boolean, value?: any): Promise<any> {
    return this.#cluster.call(this.#name, "set", [key, value]);
  }

  /** Returns the value of `key`, storing `value` first if it has none. */
  setdefault(key: string | number | boolean, value?: any): Promise<any> {
    return this.#cluster.call(this.#name, "setdefault", [key, value]);
  }

  /** Stores all of `entries`. O(entries * log n): the default budget covers about 30,000. */
  update(entries: any): Promise<null> {
    return this.#cluster.call(this.#name, "update", [entries]);
  }

  /** Returns the values of the same page as `keys`. */
  values(limit?: number | null, after_key?: string | number | boolean | null): Promise<Array<any>> {
    return this.#cluster.query(this.#name, "values", [limit, after_key]);
  }
}

/**
 * Leader election: one candidate leads an office until it resigns or fails to renew
 * within `ttl` seconds. Each term has a fencing token.
 *
 * Writes are O(log n). A held office uses one timer; a vacant one uses no memory.
 *
 * Events: `elected` (name, candidate, token), `vacant` (name, previous leader).
 */
export class Election {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "election") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Ends a term that was not renewed. Called by a timer. */
  expire(name: string, token: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [name, token]);
  }

  /** Returns the leader, the seconds left and the token; nil if the office is vacant. */
  leader(name: string): Promise<[leader: string | null, seconds: number | null, token: number | null]> {
    return this.#cluster.query(this.#name, "leader", [name], 3);
  }

  /** Gives up an office. Returns whether `candidate` was the leader. */
  resign(name: string, candidate: string): Promise<boolean> {
    return this.#cluster.call(this.#name, "resign", [name, candidate]);
  }

  /**
   * Runs for the office `name`. Returns the token if `candidate` now leads, for `ttl`
   * seconds; a leader renews its term and keeps its token. Otherwise returns nil and the
   * leader.
   */
  stand(name: string, candidate: string, ttl: number): Promise<[token: number | null, leader: string | null]> {
    return this.#cluster.call(this.#name, "stand", [name, candidate, ttl], 2);
  }
}

/**
 * A key-value store. The data is in kv.data, so `pairs(kv.data)` and `kv.data.name` read
 * it from anywhere. Writes are O(log n), pages O(limit * log n). Only memory limits its
 * size; a `dict` has a limit.
 */
export class Kv {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "kv") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Returns the value of `key`, or `default` if it has none. */
  get(key: string | number | boolean, default_?: any): Promise<any> {
    return this.#cluster.query(this.#name, "get", [key, default_]);
  }

  /** Returns up to `limit` (default 1000) keys after `after`, in order. */
  keys(limit?: number | null, after?: string | number | boolean | null): Promise<Array<string | number | boolean>> {
    return this.#cluster.query(this.#name, "keys", [limit, after]);
  }

  /** Returns the number of keys. */
  len(): Promise<number> {
    return this.#cluster.query(this.#name, "len", []);
  }

  /** Removes `key` and returns its value. */
  pop(key: string | number | boolean): Promise<any> {
    return this.#cluster.call(this.#name, "pop", [key]);
  }

  /** Stores `value` under `key` (nil removes it) and returns the previous value. */
  set(key: string | number | boolean, value?: any): Promise<any> {
    return this.#cluster.call(this.#name, "set", [key, value]);
  }

  /**
   * Compare-and-swap: stores `value` if the current value equals `expected` (nil: none).
   * Returns whether it did, and the value now stored.
   */
  swap(key: string | number | boolean, expected?: any, value?: any): Promise<[swapped: boolean, now: any]> {
    return this.#cluster.call(this.#name, "swap", [key, expected, value], 2);
  }
}

/**
 * A leaderboard of up to 1,000,000 players, highest score first. Players with equal
 * scores share a rank and are listed by name.
 *
 * Writes are O(log n) and occasionally move 256 entries; `top` is O(limit * log n).
 * `rank` counts blocks of 64 to 512 players, so it visits at most about n / 64 + 512
 * entries.
 *
 * Events: `leader` (player, score) when another player takes first place.
 */
export class Leaderboard {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "leaderboard") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Adds `points` to a player's score, 0 for a new player, and returns it. */
  add(player: string, points: number): Promise<number> {
    return this.#cluster.call(this.#name, "add", [player, points]);
  }

  /**
   * Sets a player's score if it is higher than the current one. Returns the resulting
   * score.
   */
  best(player: string, score: number): Promise<number> {
    return this.#cluster.call(this.#name, "best", [player, score]);
  }

  /** Returns the number of players. O(1). */
  len(): Promise<number> {
    return this.#cluster.query(this.#name, "len", []);
  }

  /**
   * Returns a player's rank (one more than the number of higher scores) and score; nil for
   * an unknown player.
   */
  rank(player: string): Promise<[rank: number | null, score: number | null]> {
    return this.#cluster.query(this.#name, "rank", [player], 2);
  }

  /** Removes a player and returns the score, nil if there was none. */
  remove(player: string): Promise<number | null> {
    return this.#cluster.call(this.#name, "remove", [player]);
  }

  /** Returns a player's score, nil if there is none. */
  score(player: string): Promise<number | null> {
    return this.#cluster.query(this.#name, "score", [player]);
  }

  /** Sets a player's score and returns the previous one, nil for a new player. */
  set(player: string, score: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "set", [player, score]);
  }

  /**
   * Returns up to `limit` (default 10) players after `after_player`, as a list of {player,
   * score}.
   */
  top(limit?: number | null, after_player?: string | null): Promise<Array<Array<string | number>>> {
    return this.#cluster.query(this.#name, "top", [limit, after_player]);
  }
}

/**
 * Leases that expire unless they are renewed. Keys attached to a lease are deleted with
 * it, which cleans up after a client that has died.
 *
 * Writes are O(log n); ending a lease is O(its keys). Limits: 100,000 leases, 1,000 keys
 * each.
 *
 * Events: `ended` (id, "revoked" or "expired").
 */
export class Lease {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "lease") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /**
   * Stores `value` under `key` until the lease ends; nil removes the key. A key of another
   * lease moves to this one. Returns false if the lease has ended.
   */
  attach(id: number, key: string, value?: any): Promise<boolean> {
    return this.#cluster.call(this.#name, "attach", [id, key, value]);
  }

  /** Ends a lease that was not renewed. Called by a timer. */
  expire(id: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [id]);
  }

  /** Returns a key's value and the id of its lease; nil if there is none. */
  get(key: string): Promise<[value: any, id: number | null]> {
    return this.#cluster.query(this.#name, "get", [key], 2);
  }

  /** Creates a lease of `ttl` seconds and returns its id, which is also a fencing token. */
  grant(ttl: number): Promise<number> {
    return this.#cluster.call(this.#name, "grant", [ttl]);
  }

  /** Returns the seconds left and the number of keys; nil if the lease has ended. */
  left(id: number): Promise<[seconds: number | null, keys: number | null]> {
    return this.#cluster.query(this.#name, "left", [id], 2);
  }

  /** Renews a lease for its ttl. Returns false if it has ended. */
  prolong(id: number): Promise<boolean> {
    return this.#cluster.call(this.#name, "prolong", [id]);
  }

  /** Ends a lease and deletes its keys. Returns false if it had ended. */
  revoke(id: number): Promise<boolean> {
    return this.#cluster.call(this.#name, "revoke", [id]);
  }
}

/**
 * A ledger of accounts with integer balances (cents, say) that never go negative. A
 * transfer is atomic. Every payment has an idempotency key chosen by the caller: a retry
 * with the same key changes nothing and returns the first result.
 *
 * Keys are kept for 24 hours, up to 10,000,000 of them; `configure` changes both. A
 * ledger that is full of keys rejects new payments and never drops a key early. Writes
 * are O(log n). Limits: 1,000,000 accounts, 2^53 in all balances together.
 *
 * Events: `deposit` (account, amount, key), `withdraw` (account, amount, key),
 * `transfer` (from, to, amount, key).
 */
export class Ledger {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "ledger") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Returns an account's balance, nil if there is none. */
  balance(account: string): Promise<number | null> {
    return this.#cluster.query(this.#name, "balance", [account]);
  }

  /** Closes an account, which must be empty. Returns false if there is none. */
  close(account: string): Promise<boolean> {
    return this.#cluster.call(this.#name, "close", [account]);
  }

  /**
   * Changes options and returns all of them: `key_ttl` is the seconds for which a key is
   * kept (at most a year), `keys` the most that are kept at once.
   */
  configure(options: { key_ttl?: number, keys?: number }): Promise<{ key_ttl: number, keys: number }> {
    return this.#cluster.call(this.#name, "configure", [options]);
  }

  /** Adds `amount` to an account and returns its balance. */
  deposit(account: string, amount: number, key: string): Promise<number> {
    return this.#cluster.call(this.#name, "deposit", [account, amount, key]);
  }

  /** Removes keys older than `key_ttl`. Called by a timer. */
  expire(): Promise<null> {
    return this.#cluster.call(this.#name, "expire", []);
  }

  /** Returns whether a key is still kept. */
  known(key: string): Promise<boolean> {
    return this.#cluster.query(this.#name, "known", [key]);
  }

  /**
   * Returns up to `limit` (default 1000) accounts after `after_account`, in order, as a
   * list of {account, balance}. O(limit * log n).
   */
  list(limit?: number | null, after_account?: string | null): Promise<Array<Array<string | number>>> {
    return this.#cluster.query(this.#name, "list", [limit, after_account]);
  }

  /** Opens an empty account. Returns false if it already exists. */
  open(account: string): Promise<boolean> {
    return this.#cluster.call(this.#name, "open", [account]);
  }

  /**
   * Returns the sum of all balances (deposits minus withdrawals) and the number of
   * accounts. O(1).
   */
  sum(): Promise<[total: number, accounts: number]> {
    return this.#cluster.query(this.#name, "sum", [], 2);
  }

  /**
   * Moves `amount` between two accounts and returns both balances. Fails if funds are
   * insufficient.
   */
  transfer(from: string, to: string, amount: number, key: string): Promise<[from: number, to: number]> {
    return this.#cluster.call(this.#name, "transfer", [from, to, amount, key], 2);
  }

  /**
   * Takes `amount` from an account and returns its balance. Fails if funds are
   * insufficient.
   */
  withdraw(account: string, amount: number, key: string): Promise<number> {
    return this.#cluster.call(this.#name, "withdraw", [account, amount, key]);
  }
}

/**
 * A list of up to 100,000 values, anything but nil. Positions count from 1, negative
 * ones from the end: -1 is the last.
 *
 * The values are in `list.items`. Above 1,000 values, `pop(1)` leaves a gap at its front
 * instead of moving the rest: position i is then `items[offset + i]`, with
 * `list.offset`, until an O(n) write closes the gap or the list is short again. `get`,
 * `values` and `len` always work.
 *
 * The default budget covers searching a full list for a scalar, or for a record with a
 * distinctive field such as an id. It covers about 50,000 other tables, and 60,000
 * values if `remove` also has a gap to close.
 */
export class List {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "list") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Appends `value` and returns the length. O(1). */
  append(value?: any): Promise<number> {
    return this.#cluster.call(this.#name, "append", [value]);
  }

  /** Returns how many values equal `value`. O(n). */
  count(value?: any): Promise<number> {
    return this.#cluster.query(this.#name, "count", [value]);
  }

  /**
   * Appends all of `values` and returns the length. O(values): the default budget covers
   * about 40,000.
   */
  extend(values: Array<any>): Promise<number> {
    return this.#cluster.call(this.#name, "extend", [values]);
  }

  /** Returns the value at `position`, nil if there is none. O(1). */
  get(position: number): Promise<any> {
    return this.#cluster.query(this.#name, "get", [position]);
  }

  /** Returns the position of the first value equal to `value`, nil if there is none. O(n). */
  index(value?: any): Promise<number | null> {
    return this.#cluster.query(this.#name, "index", [value]);
  }

  /** Inserts `value` before `position`, which may be the length plus 1. O(n). */
  insert(position: number, value?: any): Promise<number> {
    return this.#cluster.call(this.#name, "insert", [position, value]);
  }

  /** Returns the length. O(1). */
  len(): Promise<number> {
    return this.#cluster.query(this.#name, "len", []);
  }

  /**
   * Removes and returns the value at `position` (default: the last); nil if the list is
   * empty. O(1) at either end, otherwise O(n).
   */
  pop(position?: number | null): Promise<any> {
    return this.#cluster.call(this.#name, "pop", [position]);
  }

  /**
   * Removes the first value equal to `value` and returns its position, nil if there is
   * none. O(n).
   */
  remove(value?: any): Promise<number | null> {
    return this.#cluster.call(this.#name, "remove", [value]);
  }

  /** Replaces all values with `values` (default: none). O(n). */
  reset(values?: Array<any> | null): Promise<null> {
    return this.#cluster.call(this.#name, "reset", [values]);
  }

  /** Replaces the value at `position` and returns the previous one. O(1). */
  set(position: number, value?: any): Promise<any> {
    return this.#cluster.call(this.#name, "set", [position, value]);
  }

  /**
   * Sorts the values, which must be all numbers or all strings. O(n log n): the default
   * budget covers about 20,000.
   */
  sort(descending?: boolean | null): Promise<null> {
    return this.#cluster.call(this.#name, "sort", [descending]);
  }

  /**
   * Returns up to `limit` (default 1000) values, starting at position `from` (default 1).
   * O(limit).
   */
  values(limit?: number | null, from?: number | null): Promise<Array<any>> {
    return this.#cluster.query(this.#name, "values", [limit, from]);
  }
}

/**
 * Named locks that free themselves when their holder dies.
 *
 * An owner, any string, holds a lock until it releases it or fails to renew it within
 * `ttl` seconds. Each acquisition has a fencing token. Others may wait in line, first
 * come, first served.
 *
 * Writes are O(log n + length of the line). At most 1,000 wait for a lock. A held lock
 * uses one timer.
 *
 * Events: `acquired` (name, owner, token), `released` (name, owner), `expired` (name,
 * owner).
 */
export class Lock {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "lock") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /**
   * Like `try_acquire`, but joins the line if the lock is held, and then returns nil, the
   * holder and the position. Repeat the call within `patience` seconds (default `ttl`) to
   * stay in line, so that a dead waiter blocks nobody.
   */
  acquire(name: string, owner: string, ttl: number, patience?: number | null): Promise<[token: number | null, holder: string | null, place: number | null]> {
    return this.#cluster.call(this.#name, "acquire", [name, owner, ttl, patience], 3);
  }

  /** Frees a lock that was not renewed. Called by a timer. */
  expire(name: string, token: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [name, token]);
  }

  /** Returns the holder, the seconds left and the token; nil if the lock is free. */
  is_acquired(name: string): Promise<[owner: string | null, seconds: number | null, token: number | null]> {
    return this.#cluster.query(this.#name, "is_acquired", [name], 3);
  }

  /** Renews a lock for `ttl` seconds. Returns its token, or nil if `owner` has lost it. */
  prolong(name: string, owner: string, ttl: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "prolong", [name, owner, ttl]);
  }

  /**
   * Releases a lock or leaves the line. Returns whether `owner` held the lock. With
   * `token`, releases only that acquisition.
   */
  release(name: string, owner: string, token?: number | null): Promise<boolean> {
    return this.#cluster.call(this.#name, "release", [name, owner, token]);
  }

  /**
   * Acquires the lock `name` for `ttl` seconds and returns the token; or nil and the
   * current holder. An owner that already holds it renews it and keeps its token.
   */
  try_acquire(name: string, owner: string, ttl: number): Promise<[token: number | null, holder: string | null]> {
    return this.#cluster.call(this.#name, "try_acquire", [name, owner, ttl], 2);
  }

  /** Waits for a lock, renews it while work runs, and releases it. Rejects with the code "lock_lost" if it was lost meanwhile. */
  hold<T>(name: string, work: (lock: HeldLock) => T, options?: HoldOptions): Promise<Awaited<T>> {
    return holdLock(this.#cluster, this.#name, name, work, options);
  }
}

/**
 * A priority queue: the lowest number comes first, and equal priorities are FIFO.
 * Delivery, limits, costs and events are those of `queue`, and jobs also have a
 * `priority`.
 */
export class Pqueue {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "pqueue") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Acknowledges and removes a job. Returns false if the receipt has expired. */
  ack(receipt: number): Promise<boolean> {
    return this.#cluster.call(this.#name, "ack", [receipt]);
  }

  /**
   * Changes limits, such as {capacity = 100}, and returns all of them. A lower capacity
   * drops no job; surplus dead letters are dropped ten at a time, with each new one.
   */
  configure(options: { capacity?: number, tries?: number, dead?: number }): Promise<{ capacity: number, tries: number, dead: number }> {
    return this.#cluster.call(this.#name, "configure", [options]);
  }

  /**
   * Returns up to `limit` (default 100) dead letters after `after_id`, oldest first, each
   * with `id`, `value` and `tries`. O(limit * log n).
   */
  dead_letters(limit?: number | null, after_id?: number | null): Promise<Array<PqueueLetter>> {
    return this.#cluster.query(this.#name, "dead_letters", [limit, after_id]);
  }

  /** Returns whether no job is ready. O(1). */
  empty(): Promise<boolean> {
    return this.#cluster.query(this.#name, "empty", []);
  }

  /** Takes back a job whose reservation has expired. Called by a timer. */
  expire(receipt: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [receipt]);
  }

  /**
   * Extends a reservation to `seconds` from now (default 30). Returns false if the receipt
   * has expired.
   */
  extend(receipt: number, seconds?: number | null): Promise<boolean> {
    return this.#cluster.call(this.#name, "extend", [receipt, seconds]);
  }

  /**
   * Returns a job, to be retried after `delay` seconds (default 0) or, after its last try,
   * to become a dead letter. Returns false if the receipt has expired.
   */
  fail(receipt: number, delay?: number | null): Promise<boolean> {
    return this.#cluster.call(this.#name, "fail", [receipt, delay]);
  }

  /** Discards a dead letter. Returns whether it existed. */
  forget(id: number): Promise<boolean> {
    return this.#cluster.call(this.#name, "forget", [id]);
  }

  /** Returns whether `put` would fail. O(1). */
  full(): Promise<boolean> {
    return this.#cluster.query(this.#name, "full", []);
  }

  /** Removes the next job and returns its value; `default` if none is ready. */
  get(default_?: any): Promise<any> {
    return this.#cluster.call(this.#name, "get", [default_]);
  }

  /** Returns the next job's value, priority and id; nil if none is ready. */
  peek(): Promise<[value: any, priority: number | null, id: number | null]> {
    return this.#cluster.query(this.#name, "peek", [], 3);
  }

  /**
   * Adds a job, any value but nil, with a finite priority (default 0). Returns its id, nil
   * if the queue is full.
   */
  put(value?: any, priority?: number | null): Promise<number | null> {
    return this.#cluster.call(this.#name, "put", [value, priority]);
  }

  /** Returns the numbers of ready jobs, reserved jobs and dead letters. O(1). */
  qsize(): Promise<[ready: number, reserved: number, dead: number]> {
    return this.#cluster.query(this.#name, "qsize", [], 3);
  }

  /**
   * Hands out the next job for `seconds` (default 30); nil if none is ready. It has
   * `value`, `id`, `tries` (1 at first) and `receipt`, which is also a fencing token.
   */
  reserve(seconds?: number | null): Promise<PqueueJob | null> {
    return this.#cluster.call(this.#name, "reserve", [seconds]);
  }

  /**
   * Requeues a dead letter with its tries reset. Returns its new id; nil if there is no
   * such letter or the queue is full.
   */
  revive(id: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "revive", [id]);
  }

  /** Passes jobs to work, one at a time, until options.signal aborts. A job is acknowledged when work returns, and retried if it throws. */
  consume<T = any>(work: (job: ReservedJob<T>) => unknown, options?: ConsumeOptions): Promise<void> {
    return consumeQueue(this.#cluster, this.#name, work, options);
  }
}

/**
 * A FIFO job queue with at-least-once delivery. `get` removes a job at once. `reserve`
 * hands it out for a time: without an `ack` by then, the job returns to its position. A
 * job that was handed out too often becomes a dead letter.
 *
 * `configure` sets the limits: `capacity` for ready and reserved jobs (10,000), `tries`
 * before a job is a dead letter (5), and how many `dead` letters are kept, those of the
 * newest jobs (1,000). Writes are O(log n).
 *
 * Events: `ready` when a job arrives in an empty queue; `dead` (id, tries).
 */
export class Queue {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "queue") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Acknowledges and removes a job. Returns false if the receipt has expired. */
  ack(receipt: number): Promise<boolean> {
    return this.#cluster.call(this.#name, "ack", [receipt]);
  }

  /**
   * Changes limits, such as {capacity = 100}, and returns all of them. A lower capacity
   * drops no job; surplus dead letters are dropped ten at a time, with each new one.
   */
  configure(options: { capacity?: number, tries?: number, dead?: number }): Promise<{ capacity: number, tries: number, dead: number }> {
    return this.#cluster.call(this.#name, "configure", [options]);
  }

  /**
   * Returns up to `limit` (default 100) dead letters after `after_id`, oldest first, each
   * with `id`, `value` and `tries`. O(limit * log n).
   */
  dead_letters(limit?: number | null, after_id?: number | null): Promise<Array<QueueLetter>> {
    return this.#cluster.query(this.#name, "dead_letters", [limit, after_id]);
  }

  /** Returns whether no job is ready. O(1). */
  empty(): Promise<boolean> {
    return this.#cluster.query(this.#name, "empty", []);
  }

  /** Takes back a job whose reservation has expired. Called by a timer. */
  expire(receipt: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [receipt]);
  }

  /**
   * Extends a reservation to `seconds` from now (default 30). Returns false if the receipt
   * has expired.
   */
  extend(receipt: number, seconds?: number | null): Promise<boolean> {
    return this.#cluster.call(this.#name, "extend", [receipt, seconds]);
  }

  /**
   * Returns a job, to be retried after `delay` seconds (default 0) or, after its last try,
   * to become a dead letter. Returns false if the receipt has expired.
   */
  fail(receipt: number, delay?: number | null): Promise<boolean> {
    return this.#cluster.call(this.#name, "fail", [receipt, delay]);
  }

  /** Discards a dead letter. Returns whether it existed. */
  forget(id: number): Promise<boolean> {
    return this.#cluster.call(this.#name, "forget", [id]);
  }

  /** Returns whether `put` would fail. O(1). */
  full(): Promise<boolean> {
    return this.#cluster.query(this.#name, "full", []);
  }

  /** Removes the next job and returns its value; `default` if none is ready. */
  get(default_?: any): Promise<any> {
    return this.#cluster.call(this.#name, "get", [default_]);
  }

  /** Returns the next job's value and id; nil if none is ready. */
  peek(): Promise<[value: any, id: number | null]> {
    return this.#cluster.query(this.#name, "peek", [], 2);
  }

  /** Appends a job, any value but nil. Returns its id, nil if the queue is full. */
  put(value?: any): Promise<number | null> {
    return this.#cluster.call(this.#name, "put", [value]);
  }

  /** Returns the numbers of ready jobs, reserved jobs and dead letters. O(1). */
  qsize(): Promise<[ready: number, reserved: number, dead: number]> {
    return this.#cluster.query(this.#name, "qsize", [], 3);
  }

  /**
   * Hands out the next job for `seconds` (default 30); nil if none is ready. It has
   * `value`, `id`, `tries` (1 at first) and `receipt`, which is also a fencing token.
   */
  reserve(seconds?: number | null): Promise<QueueJob | null> {
    return this.#cluster.call(this.#name, "reserve", [seconds]);
  }

  /**
   * Requeues a dead letter with its tries reset. Returns its new id; nil if there is no
   * such letter or the queue is full.
   */
  revive(id: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "revive", [id]);
  }

  /** Passes jobs to work, one at a time, until options.signal aborts. A job is acknowledged when work returns, and retried if it throws. */
  consume<T = any>(work: (job: ReservedJob<T>) => unknown, options?: ConsumeOptions): Promise<void> {
    return consumeQueue(this.#cluster, this.#name, work, options);
  }
}

/**
 * A token-bucket rate limiter. A rule has a rate in tokens per second and a burst, the
 * size of its buckets. Each key has its own bucket, full at first.
 *
 * `allow` is O(log n). A full bucket uses no memory, any other one timer. Limits: 1,000
 * rules; 100,000 buckets that are not full per rule, and 500,000 in all.
 */
export class Ratelimiter {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "ratelimiter") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /**
   * Takes `n` tokens (default 1) from the bucket of `key`. Returns true and the tokens
   * left; or false and the seconds until there are enough.
   */
  allow(name: string, key: string, n?: number | null): Promise<[allowed: boolean, left: number]> {
    return this.#cluster.call(this.#name, "allow", [name, key, n], 2);
  }

  /**
   * Creates or changes a rule: `rate` is 0.0001 to 1,000,000, `burst` 1 to 1,000,000
   * (default: the rate, at least 1). A new rate applies to a bucket from its last use.
   */
  define(name: string, rate: number, burst?: number | null): Promise<null> {
    return this.#cluster.call(this.#name, "define", [name, rate, burst]);
  }

  /** Returns the tokens in the bucket of `key`, and the rule's rate and burst. */
  left(name: string, key: string): Promise<[tokens: number, rate: number, burst: number]> {
    return this.#cluster.query(this.#name, "left", [name, key], 3);
  }

  /** Drops a bucket that is full again. Called by a timer. */
  refill(name: string, key: string): Promise<null> {
    return this.#cluster.call(this.#name, "refill", [name, key]);
  }

  /**
   * Removes a rule if all its buckets are full, which idle ones are after burst / rate
   * seconds. Returns whether it did.
   */
  remove(name: string): Promise<boolean> {
    return this.#cluster.call(this.#name, "remove", [name]);
  }

  /** Reschedules the buckets of a rule that now fills faster. Called by a timer. */
  sweep(name: string): Promise<null> {
    return this.#cluster.call(this.#name, "sweep", [name]);
  }
}

/**
 * A service registry for service discovery. An instance is removed unless it renews
 * within `ttl` seconds.
 *
 * Writes are O(log n), `find` is O(limit * log n). Each instance uses one timer. Limits:
 * 100,000 instances per service, 500,000 in all, and 4,096 bytes of data each, as JSON.
 *
 * Events: `up` (service, id), `changed` (service, id), `down` (service, id, "removed" or
 * "expired").
 */
export class Registry {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "registry") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Removes an instance that was not renewed. Called by a timer. */
  expire(service: string, id: string, token: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [service, id, token]);
  }

  /**
   * Returns up to `limit` (default 1000) instances of a service after `after_id`, in
   * order, each with `id`, `data` and `token`.
   */
  find(service: string, limit?: number | null, after_id?: string | null): Promise<Array<RegistryInstance>> {
    return this.#cluster.query(this.#name, "find", [service, limit, after_id]);
  }

  /** Returns an instance's data and token; nil if there is none. */
  get(service: string, id: string): Promise<[data: any, token: number | null]> {
    return this.#cluster.query(this.#name, "get", [service, id], 2);
  }

  /** Returns up to `limit` (default 1000) service names after `after_service`, in order. */
  names(limit?: number | null, after_service?: string | null): Promise<Array<string>> {
    return this.#cluster.query(this.#name, "names", [limit, after_service]);
  }

  /**
   * Returns the id and data of a random instance; nil if there is none. O(instances). As
   * in any query, the draw repeats until the cluster's next write.
   */
  pick(service: string): Promise<[id: string | null, data: any]> {
    return this.#cluster.query(this.#name, "pick", [service], 2);
  }

  /**
   * Registers an instance for `ttl` seconds, with data such as an address, and returns its
   * fencing token. An existing instance is updated and keeps its token.
   */
  register(service: string, id: string, data: any, ttl: number): Promise<number> {
    return this.#cluster.call(this.#name, "register", [service, id, data, ttl]);
  }

  /** Removes an instance. Returns whether it existed. */
  remove(service: string, id: string): Promise<boolean> {
    return this.#cluster.call(this.#name, "remove", [service, id]);
  }

  /** Renews an instance for `ttl` seconds. Returns its token, nil if it is gone. */
  renew(service: string, id: string, ttl: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "renew", [service, id, ttl]);
  }
}

/**
 * Named reader-writer locks, first come, first served: a waiting writer blocks new
 * readers. A holder must renew within `ttl` seconds. Each acquisition has a fencing
 * token.
 *
 * Writes are O(log n + holders + waiters). Limits: 500 readers and 1,000 waiters per
 * lock. Each holder uses one timer.
 *
 * Events: `acquired` (name, owner, token), `released` (name, owner), `expired` (name,
 * owner).
 */
export class Rwlock {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "rwlock") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /**
   * Like `try_acquire`, but joins the line if that fails, and then returns nil and the
   * position. Repeat the call within `patience` seconds (default `ttl`) to stay in line.
   */
  acquire(name: string, owner: string, mode: "read" | "write", ttl: number, patience?: number | null): Promise<[token: number | null, place: number | null]> {
    return this.#cluster.call(this.#name, "acquire", [name, owner, mode, ttl, patience], 2);
  }

  /** Frees what was not renewed. Called by a timer. */
  expire(name: string, owner: string, token: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [name, owner, token]);
  }

  /** Returns whether `owner` holds the lock, its mode, the seconds left and its token. */
  is_held(name: string, owner: string): Promise<[held: boolean, mode: "read" | "write" | null, seconds: number | null, token: number | null]> {
    return this.#cluster.query(this.#name, "is_held", [name, owner], 4);
  }

  /** Renews what `owner` holds for `ttl` seconds. Returns its token, nil if it was lost. */
  prolong(name: string, owner: string, ttl: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "prolong", [name, owner, ttl]);
  }

  /**
   * Releases what `owner` holds, or leaves the line. Returns whether it held something.
   * With `token`, releases only that acquisition.
   */
  release(name: string, owner: string, token?: number | null): Promise<boolean> {
    return this.#cluster.call(this.#name, "release", [name, owner, token]);
  }

  /** Returns the writer (nil: none) and the numbers of holders and waiters. */
  status(name: string): Promise<[writer: string | null, holders: number, waiting: number]> {
    return this.#cluster.query(this.#name, "status", [name], 3);
  }

  /**
   * Acquires the lock `name` for `ttl` seconds and returns the token, nil if it is
   * unavailable. An owner that already holds it renews it and keeps its token.
   */
  try_acquire(name: string, owner: string, mode: "read" | "write", ttl: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "try_acquire", [name, owner, mode, ttl]);
  }
}

/**
 * A scheduler for named jobs that are due at an interval, on a cron schedule (UTC) or
 * once. Jobs fall due whichever nodes are up, and one worker claims each run. Unclaimed
 * runs merge into one, as do those missed while the cluster was down. Run numbers are
 * counts and repeat after a restore; a run's due time identifies it.
 *
 * Writes are O(log n). There are at most 10,000 jobs, each with one timer.
 *
 * Events: `run` (name, run number, due time).
 */
export class Scheduler {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "scheduler") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /**
   * Claims a job that is due. Returns the run number, the data and the due time; nil if
   * there is nothing to do.
   */
  claim(name: string): Promise<[run: number | null, data: any, due: number | null]> {
    return this.#cluster.call(this.#name, "claim", [name], 3);
  }

  /** Makes a job due. Called by a timer. */
  fire(name: string, due: number): Promise<null> {
    return this.#cluster.call(this.#name, "fire", [name, due]);
  }

  /** Returns a job with `spec`, `data`, `due`, `last` and `runs`; nil if there is none. */
  get(name: string): Promise<SchedulerJob | null> {
    return this.#cluster.query(this.#name, "get", [name]);
  }

  /** Returns up to `limit` (default 1000) job names after `after_name`, in order. */
  names(limit?: number | null, after_name?: string | null): Promise<Array<string>> {
    return this.#cluster.query(this.#name, "names", [limit, after_name]);
  }

  /**
   * Creates or replaces a job that is due once, in `seconds`, and is removed when it is
   * claimed. Returns the due time, in Unix seconds.
   */
  once(name: string, seconds: number, data?: any): Promise<number> {
    return this.#cluster.call(this.#name, "once", [name, seconds, data]);
  }

  /** Returns whether a job is due and unclaimed. */
  pending(name: string): Promise<boolean> {
    return this.#cluster.query(this.#name, "pending", [name]);
  }

  /** Removes a job. Returns whether it existed. */
  remove(name: string): Promise<boolean> {
    return this.#cluster.call(this.#name, "remove", [name]);
  }

  /**
   * Creates or updates a job and returns its next due time, in Unix seconds. `spec` is an
   * interval in seconds (1 or more) or five cron fields, such as "*\/15 8-18 * * 1-5".
   * `data` is passed to the worker. An unchanged `spec` keeps the due time, and an
   * unclaimed run is kept either way.
   */
  set(name: string, spec: number | string, data?: any): Promise<number> {
    return this.#cluster.call(this.#name, "set", [name, spec, data]);
  }
}

/**
 * Named counting semaphores: a number of owners hold a permit at once, and others wait
 * in line. A holder must renew within `ttl` seconds. Each permit has a fencing token.
 *
 * Writes are O(log n + holders + waiters). Limits: 10,000 semaphores, each with 500
 * permits and 1,000 waiters. Each holder uses one timer.
 *
 * Events: `acquired` (name, owner, token), `released` (name, owner), `expired` (name,
 * owner).
 */
export class Semaphore {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "semaphore") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /**
   * Like `try_acquire`, but joins the line if that fails, and then returns nil and the
   * position. Repeat the call within `patience` seconds (default `ttl`) to stay in line.
   */
  acquire(name: string, owner: string, ttl: number, patience?: number | null): Promise<[token: number | null, place: number | null]> {
    return this.#cluster.call(this.#name, "acquire", [name, owner, ttl, patience], 2);
  }

  /**
   * Creates a semaphore with 1 to 500 `permits` or changes their number; 0 removes it.
   * Holders keep their permits. Returns the previous number.
   */
  configure(name: string, permits: number): Promise<number> {
    return this.#cluster.call(this.#name, "configure", [name, permits]);
  }

  /** Frees what was not renewed. Called by a timer. */
  expire(name: string, owner: string, token: number): Promise<null> {
    return this.#cluster.call(this.#name, "expire", [name, owner, token]);
  }

  /** Returns whether `owner` holds a permit, the seconds left and its token. */
  is_held(name: string, owner: string): Promise<[held: boolean, seconds: number | null, token: number | null]> {
    return this.#cluster.query(this.#name, "is_held", [name, owner], 3);
  }

  /** Renews what `owner` holds for `ttl` seconds. Returns its token, nil if it was lost. */
  prolong(name: string, owner: string, ttl: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "prolong", [name, owner, ttl]);
  }

  /**
   * Releases what `owner` holds, or leaves the line. Returns whether it held something.
   * With `token`, releases only that acquisition.
   */
  release(name: string, owner: string, token?: number | null): Promise<boolean> {
    return this.#cluster.call(this.#name, "release", [name, owner, token]);
  }

  /** Returns the numbers of permits (0: no such semaphore), holders and waiters. */
  status(name: string): Promise<[permits: number, held: number, waiting: number]> {
    return this.#cluster.query(this.#name, "status", [name], 3);
  }

  /**
   * Acquires a permit for `ttl` seconds and returns its token, nil if none is free. An
   * owner that already holds one renews it and keeps its token.
   */
  try_acquire(name: string, owner: string, ttl: number): Promise<number | null> {
    return this.#cluster.call(this.#name, "try_acquire", [name, owner, ttl]);
  }

  /** Waits for a lock, renews it while work runs, and releases it. Rejects with the code "lock_lost" if it was lost meanwhile. */
  hold<T>(name: string, work: (lock: HeldLock) => T, options?: HoldOptions): Promise<Awaited<T>> {
    return holdLock(this.#cluster, this.#name, name, work, options);
  }
}

/** A set of up to 100,000 strings, numbers and booleans. Single members cost O(log n). */
export class Set {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "set") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Adds a member. Returns whether it is new. */
  add(member: string | number | boolean): Promise<boolean> {
    return this.#cluster.call(this.#name, "add", [member]);
  }

  /** Removes all members. Charged as O(1). */
  clear(): Promise<null> {
    return this.#cluster.call(this.#name, "clear", []);
  }

  /** Returns whether `member` is in the set. */
  contains(member: string | number | boolean): Promise<boolean> {
    return this.#cluster.query(this.#name, "contains", [member]);
  }

  /** Removes a member. Returns whether it was one. */
  discard(member: string | number | boolean): Promise<boolean> {
    return this.#cluster.call(this.#name, "discard", [member]);
  }

  /** Returns the number of members. O(1). */
  len(): Promise<number> {
    return this.#cluster.query(this.#name, "len", []);
  }

  /**
   * Returns up to `limit` (default 1000) members after `after_member`, in order. O(limit *
   * log n).
   */
  members(limit?: number | null, after_member?: string | number | boolean | null): Promise<Array<string | number | boolean>> {
    return this.#cluster.query(this.#name, "members", [limit, after_member]);
  }

  /** Removes and returns the first member in order; nil if the set is empty. */
  pop(): Promise<string | number | boolean | null> {
    return this.#cluster.call(this.#name, "pop", []);
  }

  /** Removes a member, and fails if it is not one. */
  remove(member: string | number | boolean): Promise<null> {
    return this.#cluster.call(this.#name, "remove", [member]);
  }

  /** Replaces all members with the list `members` (default: none). O(n). */
  reset(members?: Array<string | number | boolean> | null): Promise<null> {
    return this.#cluster.call(this.#name, "reset", [members]);
  }

  /**
   * Adds the list `members` and returns how many are new. O(members * log n): the default
   * budget covers about 20,000.
   */
  update(members: Array<string | number | boolean>): Promise<number> {
    return this.#cluster.call(this.#name, "update", [members]);
  }
}

/**
 * A single value of any type, with compare-and-swap by content or by version. Every
 * write increases the version. Costs are O(size of the value).
 *
 * Events: `changed` (version).
 */
export class Value {
  #cluster: Cluster;
  #name: string;

  constructor(cluster: Cluster, name = "value") {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Returns the value and its version, 0 before the first write. */
  get(): Promise<[value: any, version: number]> {
    return this.#cluster.query(this.#name, "get", [], 2);
  }

  /** Sets the value (nil removes it) and returns the previous one. */
  set(value?: any): Promise<any> {
    return this.#cluster.call(this.#name, "set", [value]);
  }

  /**
   * Stores `value` if the version is still `version`. Returns the new version; otherwise
   * nil and the current one.
   */
  set_version(version: number, value?: any): Promise<[version: number | null, present: number | null]> {
    return this.#cluster.call(this.#name, "set_version", [version, value], 2);
  }

  /**
   * Stores `value` if the current value equals `expected` (nil: none). Returns whether it
   * did, and the value now stored.
   */
  swap(expected?: any, value?: any): Promise<[swapped: boolean, now: any]> {
    return this.#cluster.call(this.#name, "swap", [expected, value], 2);
  }
}

export interface PqueueLetter {
  id: number;
  value?: any;
  priority: number;
  tries: number;
}

export interface PqueueJob {
  receipt: number;
  id: number;
  value?: any;
  priority: number;
  tries: number;
}

export interface QueueLetter {
  id: number;
  value?: any;
  tries: number;
}

export interface QueueJob {
  receipt: number;
  id: number;
  value?: any;
  tries: number;
}

export interface RegistryInstance {
  id: string;
  data?: any;
  token: number;
}

export interface SchedulerJob {
  /** nil for one that is due once */
  spec?: number | string;
  data?: any;
  /** nil when it will not be due again */
  due?: number;
  /** when it was due last */
  last?: number;
  runs: number;
}
