// Checks which mistakes throw, get a warning or are tolerated, and prints "ok".
import assert from "node:assert/strict";
import { Kv, LocalNode, Lock, Queue, type ReservedJob } from "./syncsh.js";

const logged: string[] = [];
const cluster = await (async () => {
  const write = process.stderr.write;
  const warned = new Promise((resolve) => (process.stderr.write = (text) => (`${text}`.includes("@private has no effect") && resolve(null), true)));
  const [node] = await Promise.all([LocalNode.start("ignored.lua", "counter", "kv", "queue"), warned]);
  process.stderr.write = write;
  return node;
})();
let onWarning = () => {};
console.warn = (text: string) => (logged.push(text), onWarning());

function expect(...want: string[]) {
  const got = logged.splice(0);
  assert.ok(got.length === want.length && want.every((text, i) => got[i]!.includes(text)), `got ${got.join("; ")}, want ${want}`);
}

(await cluster.mirror("counter", "value", { maxStaleness: 5000, label: "visits" } as never)).close();
await assert.rejects(cluster.mirror("counter", ["value"] as never), TypeError);
assert.throws(() => cluster.events(undefined as never), /requires a topic/);
assert.throws(() => cluster.events("t", console.log as never), /takes no callback/);

// Options must not become an argument of the query, unless other options follow them.
const kv = new Kv(cluster), limit = { maxStaleness: 5000 };
await assert.rejects(kv.live.get("none", limit), /argument #2 of kv:get looks like options/);
await assert.rejects(cluster.live("kv", "get", ["none", limit]), /argument #2 of kv:get looks like options/);
assert.equal((await kv.live.get("none", undefined, limit)).value, null);
assert.deepEqual((await kv.live.get("none", limit, limit)).value, limit);
assert.deepEqual((await kv.live.get("none", { ...limit, name: "a" })).value, { ...limit, name: "a" });
assert.throws(() => cluster.store(0, (() => kv.live.len()) as never, limit), /to the live query/);
await assert.rejects(new Lock(cluster, "door").hold("front", { ttl: 1 } as never, (() => {}) as never), /then options/);
await assert.rejects(new Lock(cluster, "door").hold("front", () => {}, { wait: NaN }), /number of seconds/);
expect();

assert.throws(() => cluster.call("counter", "inc", "12" as never), TypeError);
for (const options of [{ data: null }, { data: false }, { data: 0 }, { data: ["a"] }, { data: { dir: "a" } }, { name: true }, { backupTo: false }, { startTimeout: "5s" }]) {
  await assert.rejects(LocalNode.start({ program: "absent", ...options } as never), { name: "TypeError", message: RegExp(Object.keys(options)[0]!) });
}
await assert.rejects(LocalNode.start({ program: "absent", observer: false, join: ["a:1"], expect: 3 }), { name: "Error" });

await new Lock(cluster, "door").hold("front", () => {}, {});
expect("door:release failed");
await new Lock(cluster, "gate").hold("front", () => new Promise<void>((resolve) => (onWarning = resolve)), { ttl: 4 }).catch(() => {});
expect("gate:prolong failed");
const jobs = new Queue(cluster, "jobs"), done = new AbortController();
await assert.rejects(jobs.consume({} as never, (() => {}) as never), TypeError);
await jobs.consume(() => done.abort(), { signal: done.signal });
expect("jobs:ack failed");

// A job that is failed with an invalid delay is not acknowledged.
const queue = new Queue(cluster), retried = new AbortController();
await queue.configure({ backoff: 0 });
await queue.put("a");
await queue.consume((job) => (retried.abort(), assert.rejects(job.fail(NaN), RangeError)), { delay: 0, signal: retried.signal });
assert.equal(await queue.empty(), false);

// A job whose reservation has ended can't be acknowledged.
const released = new AbortController();
await queue.consume((job) => (released.abort(job), queue.release(job.receipt)), { signal: released.signal });
expect("queue:ack came after");
assert.ok(released.signal.reason.signal.aborted);

// A job is settled once.
const once = new AbortController(), seen: ReservedJob[] = [];
await jobs.consume((job) => (seen.push(job), once.abort()), { signal: once.signal });
await seen[0]!.fail(60);
expect("fail() has no effect after");

// Calling a generator function doesn't run its body.
await assert.rejects(jobs.consume(async function* () {}, { signal: done.signal }), /generator/);
await assert.rejects(new Lock(cluster, "door").hold("front", function* () {}), /generator/);

// A program that only follows a callback must learn that the mirror has ended.
await cluster.create("gone", "kv");
await assert.rejects(cluster.drop("gone", { dryRun: true } as never), /takes no options/);
(await cluster.mirror("gone")).onChange(() => {});
await Promise.all([new Promise<void>((resolve) => (onWarning = resolve)), cluster.drop("gone")]);
expect("the mirror of gone has failed");

await cluster.close();

const mistyped = await LocalNode.start("counter", { timeout: "5s", onExit: "restart" } as never);
assert.equal(await mistyped.call("counter", "inc", []), 1);
await mistyped.close();
console.log("ok");
