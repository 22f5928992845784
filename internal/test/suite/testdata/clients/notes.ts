// Checks live queries, views, the shared connection and helpers with few permissions, and prints "ok".
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, Kv, Lock, type Mirror, Notes, Queue, Show } from "./syncsh.js";

const admin = new Cluster(process.env["ADMIN"], 60_000), app = new Cluster(process.env["APP"], 60_000);
const ann = app.actingAs("shop:ann"), ben = app.actingAs("shop:bén 100%+");
const kv = new Kv(admin), patient = { maxStaleness: null };

// All requests pass through here, as through a proxy.
const requests: string[] = [], streams = new Set<AbortController>(), realFetch = fetch;
let intercept: ((request: string, headers: Record<string, string>) => Response | false) | undefined;
globalThis.fetch = async (url, init) => {
  const request = `${init?.method} ${String(url).replace(/.*?\/v1\//, "")}`, connection = new AbortController();
  const intercepted = intercept?.(request, init?.headers as Record<string, string>);
  if (intercepted) return intercepted;
  init?.signal?.addEventListener("abort", () => (streams.delete(connection), connection.abort()));
  const response = await realFetch(url, { ...init, signal: connection.signal });
  if (response.headers.get("Content-Type") === "text/event-stream") streams.add(connection);
  if (response.ok) requests.push(request);
  return response;
};

function refusal(status: number, code: string, detail: string): Response {
  return new Response(JSON.stringify({ status, code, detail, happened: false }), { status });
}

function count(pattern: RegExp): number {
  return requests.filter((request) => pattern.test(request)).length;
}

async function eventually(condition: () => unknown): Promise<void> {
  while (!condition()) await sleep(5);
}

/** Collects what a mirror's callbacks get. */
function reportsOf(m: Mirror): unknown[] {
  const reports: unknown[] = [];
  m.onChange((value) => reports.push(value), (error) => reports.push(error.value?.code ?? error.code));
  return reports;
}

/** Closes both clients' streams, which must leave no connection. */
async function reset(): Promise<void> {
  await Promise.all([admin.close(), app.close()]);
  await eventually(() => streams.size === 0);
  requests.length = 0;
  intercept = undefined;
}

{ // A view acts for its user, within the login's permissions.
  const names = Array.from({ length: 200 }, (_, i) => `shop:${i % 50}`);
  assert.deepEqual(await Promise.all(names.map((name, i) => new Notes(app.actingAs(name)).add(`${i}`))), names);
  assert.deepEqual(await Promise.all(names.map((name) => new Notes(app.actingAs(name)).at_results(2))), names.map((name, i) => [`${50 + (i % 50)}`, name]));
  assert.deepEqual(await Promise.all([app, ben, ben.actingAs("shop:eve")].map((c) => c.query("notes", "at", [1], 2))), [
    [null, "app"], [null, "shop:bén 100%+"], [null, "shop:eve"],
  ]);
  await assert.rejects(new Notes(app.actingAs("root")).add("x"), { code: "denied", happened: false });
  await assert.rejects(new Notes(app.actingAs("root")).live.mine(), { code: "denied" });
  await assert.rejects(ann.mirror("notes"), { code: "denied" });
  for (const name of [undefined, null, 7]) assert.throws(() => app.actingAs(name as never), TypeError);
  for (const name of ["", "a\n", "\ud800", "é".repeat(129)]) assert.throws(() => app.actingAs(name), RangeError);
}

{ // Plain JavaScript can pass anything as options.
  for (const options of [1, "a", null, [], { max_staleness: 5000 }] as never[]) {
    await assert.rejects(async () => new Notes(ann).live.mine(options), TypeError);
    await assert.rejects(ann.live("notes", "mine", [], options), TypeError);
  }
}

{ // Each user sees their own rows, with the writes of any view. Only a changed result is reported.
  const [anns, bens] = await Promise.all([new Notes(ann).live.mine(patient), ben.live<string[]>("notes", "mine", [], patient)]);
  const second = await new Notes(ann).live.at_results(2, patient), reports = reportsOf(anns), snapshot = second.getSnapshot();
  await new Notes(ann).add("milk");
  await new Notes(app.actingAs("shop:bén 100%+")).add("tea");
  assert.deepEqual([anns.value, bens.value, second.value], [["milk"], ["tea"], [null, "shop:ann"]]);
  assert(second.getSnapshot() === snapshot);

  // An error is reported, and the query recovers. So does one that fails from the start.
  await new Notes(app).lock(true);
  assert.throws(() => anns.value, { code: "script", value: { code: "locked" } });
  assert.deepEqual(anns.getSnapshot().value, ["milk"]);
  const late = await new Notes(ann).live.mine(patient), lateReports = reportsOf(late);
  const store = ann.store(["initial"], () => new Notes(ann).live.mine(patient)), unsubscribe = store.subscribe(() => {});
  await eventually(() => store.getSnapshot().error);
  assert.deepEqual(store.getSnapshot().value, ["initial"]);
  await new Notes(app).lock(false);
  assert.deepEqual([reports, lateReports, store.getSnapshot()], [[["milk"], "locked", ["milk"]], ["locked", ["milk"]], { value: ["milk"], error: undefined }]);
  unsubscribe();

  // A reconnection repeats no result.
  const before = anns.getSnapshot();
  for (const connection of streams) connection.abort();
  await new Notes(ben).add("rum");
  assert.deepEqual([bens.value, reports.length], [["tea", "rum"], 3]);
  assert(anns.getSnapshot() === before);

  // Closing a view leaves the others' live queries open.
  await ann.close();
  assert.throws(() => anns.value, { code: "closed" });
  await new Notes(ben).add("gin");
  assert.equal(bens.value.length, 3);
  await reset();
  assert.throws(() => bens.value, { code: "closed" });
}

{ // What is no query can't be live. A method keeps the name "live", and a drop ends a live query.
  await assert.rejects(app.live("notes", "add", ["x"]), { code: "bad_argument" });
  await assert.rejects(app.live("notes", "missing"), { code: "not_found" });
  await assert.rejects(app.live("kv", "get", ["x"]), { code: "not_found" }); // the login does not see it
  await assert.rejects(app.live("notes", "at", 1 as never), TypeError);
  await admin.create("late", "show");
  const show = new Show(admin, "late"), live = await show.live_.live(patient), reports = reportsOf(live);
  assert.deepEqual([await show.live(), live.value], ["on air", "on air"]);
  await admin.drop("late");
  await eventually(() => reports.includes("not_found"));
  await reset();
}

/** Opens ten mirrors and ten live queries, one after the other, and checks that they show a write. */
async function twenty(value: string): Promise<Mirror[]> {
  const all: Mirror[] = [];
  for (let i = 0; i < 10; i++) all.push(await admin.mirror("kv", "data", "key", patient), await kv.live.get("key", null, patient));
  await kv.set("key", value);
  assert.deepEqual(all.map((m) => m.value), Array(20).fill(value));
  return all;
}

/**
 * Waits for the request that closes an item of the shared stream. Returns false if the client exceeds the given number of
 * connections first: a busy host has then made it reconnect, which closes the item too, so the scenario must be repeated.
 */
async function deletesItem(connections: number): Promise<boolean> {
  await eventually(() => count(/^DELETE stream/) || count(/^GET stream/) > connections);
  return count(/^DELETE stream/) > 0;
}

// Streams share a connection. None is reloaded for another, and one request brings all up to date.
for (let deleted = false; !deleted;) {
  const all = await twenty("shared");
  assert(streams.size <= 1 && count(/^POST (mirror|live)/) < 100); // 20, unless a busy host causes reconnections
  requests.length = 0;
  await kv.set("other", 1);
  assert(count(/^POST sync/) < 10);
  all[0]!.close();
  deleted = await deletesItem(0);
  await reset();
}

{ // A load balancer without affinity sends two of three requests to other nodes, or all of them.
  const elsewhere = () => refusal(421, "closed", "any text");
  // Each item has its own count. After a reconnection all are sent at once, and with a common count some would always miss.
  const attempts = new Map<string, number>();
  intercept = (request) => {
    const item = /stream=.*&item=\d+/.exec(request)?.[0];
    if (item === undefined) return false;
    const attempt = (attempts.get(item) ?? 0) + 1;
    attempts.set(item, attempt);
    return attempt % 3 > 0 && elsewhere();
  };
  await twenty("balanced");
  assert(streams.size <= 1);
  await reset();
  intercept = (request) => request.includes("&item=") && elsewhere();
  await twenty("apart");
  await eventually(() => streams.size === 20);
  await reset();
}

{ // An item that is too large gets its own connection without a retry.
  let attempts = 0;
  intercept = (request) => request.includes("&item=") && (attempts++, refusal(421, "budget", "any text"));
  await admin.watch("kv", "data", "key").next();
  assert.deepEqual([attempts, count(/^GET watch/)], [1, 1]);
  await reset();
}

{ // A proxy does not pass the shared stream's route.
  intercept = (request) => request.startsWith("GET stream") && new Response("<html>", { status: 403 });
  await twenty("older");
  await reset();
}

// A mirror whose closing was lost is closed when its next message arrives.
for (let deleted = false; !deleted;) {
  const [kept, closed] = await Promise.all([admin.mirror("kv", patient), admin.mirror("kv", patient)]);
  intercept = (request) => request.startsWith("DELETE") && ((intercept = undefined), new Response("", { status: 502 }));
  closed.close();
  deleted = await deletesItem(1);
  kept.close();
  await reset();
}

// A subscription that is not read delays no other stream, holds a limited backlog, and loses nothing.
for (let deleted = false; !deleted;) {
  await kv.set("key", "unheard");
  const m = await admin.mirror("kv", "data", "key", patient), events = admin.events("loud"), bytes = 60_000, total = 160;
  for (let i = 0; i < total; i++) await new Notes(admin).shout("loud", bytes + i);
  deleted = await deletesItem(1);
  await kv.set("key", "heard");
  await eventually(() => m.getSnapshot().value === "heard");
  for (let i = 0; i < total; i++) assert.equal((await events.next()).value?.values[0].length, bytes + i);
  await reset();
}

{ // While a migration is halted, the "stale" error of a live query names the migration.
  const { username, password, host } = new URL(process.env["ADMIN"]!);
  const deploy = (version: number, halts: boolean) => realFetch(`https://${host}/v1/scripts/halting.lua`, {
    method: "PUT",
    headers: { Authorization: "Basic " + btoa(`${username}:${password}`) },
    body: `local H = object("halting", {version = ${version}, stepwise = true})
      function H.query:get() return ${version} end
      function H:migrate(_, cursor) assert(not (cursor and ${halts})) return not cursor or nil end`,
  }).then((response) => response.text());
  await deploy(1, false);
  const live = await admin.live("halting", "get", [], { maxStaleness: 500 });
  await deploy(2, true);
  await eventually(() => live.getSnapshot().error?.message.includes("halting is unavailable until its migration"));
  await deploy(2, false);
  await eventually(() => live.getSnapshot().value === 2);
  await reset();
}

// From here on a consumer's poll never comes, so only a watch can wake it.
const realSetTimeout = setTimeout;
globalThis.setTimeout = ((run: () => void, ms: number, ...args: []) => realSetTimeout(run, ms === 5000 ? 3_600_000 : ms, ...args)) as typeof setTimeout;

/** Starts a consumer, and puts a job once it is idle. */
async function consumeOne(idle: () => unknown): Promise<void> {
  const done = new AbortController();
  const consumer = new Queue(ann).consume((job) => done.abort(job.value), { signal: done.signal });
  await eventually(idle);
  await new Queue(admin).put("job");
  await consumer;
  assert.equal(done.signal.reason, "job");
}

{ // Helpers wait for signals if they may only use methods.
  console.warn = assert.fail;
  await consumeOne(() => count(/^POST watch\?topic=ready/) && count(/^POST calls\?read/));
  await reset();

  await new Lock(admin).try_acquire("door", "other", 3600);
  const holder = new Lock(ann).hold("door", () => "entered", { ttl: 3600 });
  await eventually(() => count(/^POST watch\?topic=acquired/) && count(/^POST calls\?read/));
  await new Lock(admin).release("door", "other");
  assert.equal(await holder, "entered");
  await reset();
}

{ // A node that has no signals leaves only polling.
  intercept = (_, headers) => ((headers["Prefer"] = headers["Prefer"]!.replace(", signals", "")), false);
  await consumeOne(() => count(/^POST calls\?read/) > 1);
  await reset();
}

process.on("exit", () => console.log("ok")); // nothing is left to keep the process alive
