// Checks what a jump of the wall clock does to a lock whose next renewal is far off, and prints "ok".
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { LocalNode, Lock } from "./syncsh.js";

const HOUR = 3600_000;
const wall = Date.now;
let step = 0;
Date.now = () => wall() + step;

const cluster = await LocalNode.start("lock");
const lock = new Lock(cluster), options = { owner: "ann", ttl: 3600 };

async function expires(): Promise<number> {
  for await (const { value } of cluster.watch("lock", "held", "door", "expires")) return value;
  throw new Error("the watch has ended");
}

await lock.hold("door", async ({ signal }) => {
  const before = await expires();
  step += 2 * HOUR;
  while ((await expires()) === before) await sleep(50);
  const renewed = await expires();
  step -= 2 * HOUR;
  await sleep(1500);
  assert.equal(await expires(), renewed, "one renewal is enough");
  assert(!signal.aborted);
}, options);

// While the host sleeps, the lock expires.
await assert.rejects(lock.hold("door", async ({ signal }) => {
  await lock.release("door", "ann");
  step += 2 * HOUR;
  await once(signal, "abort");
}, options), { code: "lock_lost" });

await cluster.close();
console.log("ok");
