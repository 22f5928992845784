// Uses the package's classes and generated ones together, and prints "ok".
import assert from "node:assert/strict";
import { LocalNode, Lock, Mirror, Queue, SyncshError } from "syncsh";
import * as objects from "./objects.js";

assert.equal(objects.Lock, Lock);

const cluster = await LocalNode.start("seats.lua", "lock", "queue", { timeout: 120_000 });
const seats = new objects.Seats(cluster);
const left: Mirror<number> = await seats.live.left();
assert.ok(left instanceof Mirror);
assert.equal(await new Lock(cluster).hold("door", () => seats.take()), 9);
assert.equal(left.value, 9);

const queue = new Queue(cluster), done = new AbortController();
await queue.put("report");
await queue.consume((job) => done.abort(job.value), { signal: done.signal });
assert.equal(done.signal.reason, "report");

assert.equal((await cluster.status()).leader, "n1");
await assert.rejects(new objects.Seats(cluster, "absent").take(), SyncshError);
await cluster.close();
console.log("ok");
