// The TypeScript driver of TestHelpers. helpers_test.go describes the workload and the records.
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, Lock, Queue, SyncshError } from "./syncsh.js";

const name = process.env["NAME"]!, ttl = Number(process.env["TTL"]), pace = Number(process.env["PACE"]);
const cluster = new Cluster(), lock = new Lock(cluster), queue = new Queue(cluster);
let state = 1 + (Number(process.env["SEED"]) % 2147483646);

function random(): number {
  state = (state * 48271) % 2147483647;
  return state / 2147483647;
}

function record(kind: string, subject: string, n: number, text: unknown = ""): void {
  console.log((Date.now() / 1000).toFixed(3), kind, subject, String(Math.round(n)), String(text));
}

const stopped = () => existsSync("stop");

function report(what: string, e: unknown): void {
  if (e instanceof SyncshError && (e.code === "locked" || e.code === "lock_lost" || what === "migrating")) return;
  record(e instanceof SyncshError && (e.status >= 503 || e.code === "stale" || e.code === "session") ? "outage" : "error", what, 0, e);
}

async function loop(what: string, step: () => Promise<unknown>): Promise<void> {
  while (!stopped()) {
    const began = Date.now();
    await step().catch((e: unknown) => report(what, e));
    if (["call", "migrating", "wait"].includes(what)) record("took", what, Date.now() - began);
    await sleep(pace * 1000);
  }
}

/** Keeps a lease for a time, or until it is lost. */
async function keep(lease: string, token: number, signal: AbortSignal, seconds: number, tries: unknown = ""): Promise<void> {
  const lost = () => record("lost", lease, token);
  record("enter", lease, token, tries);
  if (signal.aborted) lost();
  signal.addEventListener("abort", lost);
  for (const by = Date.now() + seconds * 1000; Date.now() < by && !signal.aborted && !stopped(); ) await sleep(20);
  signal.removeEventListener("abort", lost);
}

function holder(lease: string, seconds: (waited: number) => number): Promise<void> {
  return loop(lease, () => {
    const began = Date.now();
    return lock.hold(lease, async ({ token, signal }) => {
      await keep(lease, token, signal, seconds((Date.now() - began) / 1000));
      record("leave", lease, token);
    }, { ttl, wait: 2 });
  });
}

// Earlier releases lack these methods of a job.
interface Failing { giveUp(error: string): Promise<void>; snooze(delay: number): Promise<void> }
const snoozed = new Set<string>();

function consume(queue: Queue, signal: AbortSignal): Promise<void> {
  return queue.consume(async (job) => {
    const value = job.value as { n: number | string; seconds: number; fails: boolean; due?: number; snooze?: number; hopeless?: boolean };
    const lease = `job-${value.n}`;
    if (value.due) record("due", lease, 0, value.due);
    await keep(lease, job.receipt, job.signal, value.seconds, job.tries);
    if (job.signal.aborted) {
      record("lost", lease, job.receipt); // after a pause, reading job.signal may be what notices it
      return; // the job must be delivered again nevertheless
    }
    if (value.hopeless) {
      record("give-up", lease, job.receipt);
      return (job as unknown as Failing).giveUp("hopeless");
    }
    if (value.snooze && !snoozed.has(lease)) {
      snoozed.add(lease);
      record("snooze", lease, job.receipt);
      return (job as unknown as Failing).snooze(value.snooze);
    }
    const fails = value.fails && job.tries === 1;
    record(fails ? "fail" : "finish", lease, job.receipt);
    if (fails) throw new Error("failed");
  }, { seconds: ttl, delay: 0.1, signal, onError: () => {} });
}

/** Like loop, and numbers the steps from 1. */
function counted(what: string, step: (n: number) => Promise<unknown>): Promise<void> {
  let n = 0;
  return loop(what, () => step(++n));
}

async function query(): Promise<void> {
  const began = Date.now();
  const { up } = (await cluster.query("probe", "both", [])) as { up: number };
  record("fresh", "query", up, began / 1000);
}

async function write(n: number): Promise<void> {
  try {
    await cluster.call("probe", "write", [name, n]);
    record("wrote", name, n);
  } catch (e) {
    record(e instanceof SyncshError && e.happened === false ? "refused" : "unknown", name, n, e);
  }
}

async function add(i: number): Promise<void> {
  if (!existsSync("adding")) return;
  const n = `${name}-${Math.floor(i / 3)}`, began = Date.now() / 1000;
  const value = { n, seconds: 0.1, fails: i % 7 === 0, due: began + random() * pace };
  await cluster.call(`jobs_${name}`, "add", [value, { key: `job-${n}`, at: value.due, replace: i % 2 === 0 }]);
  record("added", `job-${n}`, 0, began);
}

async function ping(n: number): Promise<void> {
  const pings = cluster.events(`ping-${name}`);
  try {
    await (pings as { ready?: Promise<unknown> }).ready;
    await cluster.call("probe", "ping", [`ping-${name}`, n]);
    await sleep(1000);
    for await (const event of pings) {
      if (event.values[0] === n) return record("pinged", "-", n);
    }
  } finally {
    await pings.return();
  }
}

async function cancelledHold(n: number): Promise<void> {
  const began = Date.now(), lease = `cancelled-${name}${n}`, signal = AbortSignal.timeout(Math.round(random() * 100));
  await lock.hold(lease, () => {}, { ttl: 3600, signal }).catch(() => {});
  record("cancelled", lease, Date.now() - began);
}

// Earlier releases lack mirrors and events.ready.
interface Mirroring {
  mirror?<T>(object: string, field: string, options: { maxStaleness: number }): Promise<{ value: T; age: number; close(): unknown }>;
}
const mirroring = cluster as unknown as Mirroring, options = { maxStaleness: ttl * 500 };
const pair = await mirroring.mirror?.<{ up: number; down: number }>("probe", "pair", options);
const count = await mirroring.mirror?.<number>("counter", "value", options);

// They also lack live queries and views.
interface Live<T> { value: T; onChange(callback: (value: T) => void): unknown; close(): unknown }
interface Living extends Pick<Cluster, "call"> {
  live<T>(object: string, method: string, args: [], options: { maxStaleness: number }): Promise<Live<T>>;
  actingAs(name: string): Living;
}
const living = "live" in cluster ? (cluster as unknown as Living) : undefined;
const both = await living?.live<{ up: number; down: number }>("probe", "both", [], options);
both?.onChange(({ up }) => record("changed", "pair", up));

/** Calls as a user, and reads that user's live query after each call. */
async function visitor(user: string): Promise<() => Promise<void>> {
  const view = living!.actingAs(user), mine = await view.live<{ user: string; visits: number }>("probe", "mine", [], options);
  const visit = async () => {
    try {
      record("visit", user, await view.call("probe", "visit", []));
    } catch (e) {
      record("visit-failed", user, 0);
      throw e;
    }
    record("mine", user, mine.value.visits, mine.value.user);
  };
  return () => loop("visit", visit).finally(() => mine.close());
}
const visitors = living ? [await visitor(`${name}-a`), await visitor(`${name}-b`)] : [];

const events = cluster.events("tick");
await (events as { ready?: Promise<unknown> }).ready;
record("ready", "-", 0);
const following = (async () => {
  await sleep(1000); // the position was fixed before
  for await (const event of events) record("event", "tick", event.values[0]);
})().catch((e: unknown) => report("events", e));

const ticks = cluster.watch("probe", "pair", "up");
const watching = (async () => {
  for await (const change of ticks) record("watch", "pair", change.value as number);
})().catch((e: unknown) => report("watch", e));
const stop = new AbortController();

await Promise.all([
  loop("stop", async () => {}).then(() => stop.abort()),
  loop("worker", () => consume(new Queue(cluster, `jobs_${name}`), stop.signal)),
  loop("gate", () => lock.hold(`gate-${name}`, () => record("passed", "gate", 0), { ttl })),
  loop("query", query),
  counted("write", write),
  counted("add", add),
  counted("ping", ping),
  counted("cancelled", cancelledHold),
  holder("shared", () => random() / 5),
  holder(`long-${name}`, () => Infinity),
  holder(`brief-${name}`, (waited) => (waited > 1 ? ttl : 0)),
  loop("call", () => cluster.call("counter", "inc", [])),
  loop("migrating", () => cluster.call("rows", "add", [])),
  loop("wait", () => lock.hold("taken", () => record("error", "wait", 0, "entered"), { ttl, wait: 1 })),
  loop("consume", () => consume(queue, AbortSignal.timeout(Math.round(random() * 1000)))),
  pair && loop("mirror", async () => {
    const confirmed = Date.now() - pair.age, { up, down } = pair.value;
    record("mirror", "pair", up, down);
    record("fresh", "mirror", up, confirmed / 1000);
  }),
  count && loop("own-write", async () => {
    const written: unknown = await cluster.call("counter", "inc", []);
    record("own-write", "counter", count.value, written);
  }),
  both && loop("live", async () => {
    const { up, down } = both.value;
    record("live", "pair", up, down);
  }),
  ...visitors.map((visit) => visit()),
]);
both?.close();
pair?.close();
count?.close();
await events.return();
await following;
await ticks.return();
await watching;
record("left", "-", 0); // a timer or request that is left keeps the process alive
