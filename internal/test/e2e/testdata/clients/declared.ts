// Opens a mirror, waits for a line, and then compares the mirror with a query after each change. Prints "ok".
import assert from "node:assert/strict";
import { once } from "node:events";
import { Board, Cluster } from "./syncsh.js";

const cluster = new Cluster();
const board = new Board(cluster);
const mirror = await cluster.mirror("board");
console.log("ready");
await once(process.stdin, "data");
for (let i = 0; i < 200; i++) {
  await board.change();
  assert.deepEqual(mirror.value, await board.all());
}
assert.equal(mirror.value.fixed.get(2), "b");
await cluster.close();
console.log("ok");
