// Tests the built-in methods that grant or refuse something with a plain "if". Prints "ok".
import assert from "node:assert/strict";
import { Kv, LocalNode, Lock, Ratelimiter, Semaphore } from "./syncsh.js";

const cluster = await LocalNode.start("lock", "kv", "ratelimiter", "semaphore");
const lock = new Lock(cluster);
const entered = [];
for (const who of ["ann", "bob"]) if (await lock.try_acquire("door", who, 60)) entered.push(who);
assert.deepEqual(entered, ["ann"]);
assert.deepEqual(await lock.try_acquire_results("door", "bob", 60), [null, "ann"]);
// @ts-expect-error: a program that still destructures the result must not compile
const _outdated = async () => { const [token] = await lock.try_acquire("door", "bob", 60); return token; };
void _outdated;

const free = await lock.live.is_acquired("window");
assert.equal(free.value, null);
free.close();

const limiter = new Ratelimiter(cluster);
await limiter.define("mail", 0.001, 1);
assert.deepEqual([await limiter.allow("mail", "ann"), await limiter.allow("mail", "ann")], [true, false]);
assert.equal(await new Kv(cluster).swap("colour", "red", "blue"), false);
assert.equal(await new Semaphore(cluster).is_held("pool", "ann"), false);
await cluster.close();
console.log("ok");
