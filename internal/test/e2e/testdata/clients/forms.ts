// Checks that a mirror keeps the form of a table, and prints "ok".
import assert from "node:assert/strict";
import { LocalNode } from "./syncsh.js";

const cluster = await LocalNode.start("forms.lua");
const mirror = await cluster.mirror("rows", "tables");

async function step(method: string, ...args: unknown[]) {
  await cluster.call("rows", method, args);
  assert.deepEqual(mirror.value, await cluster.query("rows", "all", []));
}

// A numbered map is emptied, filled, and given a hole. Then a list takes its place.
const gap = [[2, "bob"], [1, null], [1, "cy"]];
for (const [first, changes] of [[new Map([[1, "ann"]]), [[1, null], [1, "ann"], ...gap]], [["ann"], gap]] as const) {
  await step("reset", "a", first);
  for (const [key, value] of changes) await step("put", "a", key, value);
}
mirror.close();
await cluster.close();
console.log("ok");
