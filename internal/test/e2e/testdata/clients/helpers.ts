// The TypeScript driver of TestHelpers. helpers_test.go describes the workload and the records.
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, Lock, Queue, SyncshError } from "./syncsh.js";

const name = process.env["NAME"]!, ttl = Number(process.env["TTL"]);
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
  record(e instanceof SyncshError && (e.status >= 503 || e.code === "stale") ? "outage" : "error", what, 0, e);
}

async function loop(what: string, step: () => Promise<unknown>): Promise<void> {
  while (!stopped()) {
    const began = Date.now();
    await step().catch((e: unknown) => report(what, e));
    if (["call", "migrating", "wait"].includes(what)) record("took", what, Date.now() - began);
    await sleep(200);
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

function consume(): Promise<void> {
  return queue.consume(async (job) => {
    const value = job.value as { n: number; seconds: number; fails: boolean }, lease = `job-${value.n}`;
    await keep(lease, job.receipt, job.signal, value.seconds, job.tries);
    const fails = job.signal.aborted || (value.fails && job.tries === 1);
    record(fails ? "fail" : "finish", lease, job.receipt);
    if (fails) throw new Error("failed");
  }, { seconds: ttl, delay: 0.1, signal: AbortSignal.timeout(Math.round(random() * 1000)), onError: () => {} });
}

// Earlier releases lack mirrors and events.ready.
interface Mirroring {
  mirror?<T>(object: string, field: string, options: { maxStaleness: number }): Promise<{ value: T; close(): unknown }>;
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

await Promise.all([
  holder("shared", () => random() / 5),
  holder(`long-${name}`, () => Infinity),
  holder(`brief-${name}`, (waited) => (waited > 1 ? ttl : 0)),
  loop("call", () => cluster.call("counter", "inc", [])),
  loop("migrating", () => cluster.call("rows", "add", [])),
  loop("wait", () => lock.hold("taken", () => record("error", "wait", 0, "entered"), { ttl, wait: 1 })),
  loop("consume", consume),
  pair && loop("mirror", async () => {
    const { up, down } = pair.value;
    record("mirror", "pair", up, down);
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
record("left", "-", 0); // a timer or request that is left keeps the process alive
