// Checks that calls of hold that share their options are never inside the lock together, and prints "ok".
import assert from "node:assert/strict";
import { LocalNode, Lock } from "./syncsh.js";

const cluster = await LocalNode.start("lock");
const lock = new Lock(cluster), options = { wait: 0 };
await lock.hold("a", () => assert.rejects(lock.hold("a", () => {}, options), { code: "locked" }), options);
await cluster.close();
console.log("ok");
