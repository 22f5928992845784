// Checks that a mirror keeps the form of a table and finds its entries, and prints "ok".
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

// get() takes Lua's keys, whatever the form, and finds nothing else.
await step("reset", "a", ["ann", "bob"]);
await step("reset", "b", new Map<unknown, unknown>([[1, "ann"], [true, false], [new Uint8Array([255]), "bytes"]]));
assert.equal(mirror.get(), mirror.value);
assert.deepEqual([1, 2, 0, -1, 3, 1.5, "1", "length", true].map((key) => mirror.get("a", key)), ["ann", "bob", ...Array(7)]);
assert.deepEqual([1, true, new Uint8Array([255]), "1", "size"].map((key) => mirror.get("b", key)), ["ann", false, "bytes", ...Array(2)]);
assert.deepEqual([mirror.get("constructor"), mirror.get("a", 1, "length"), mirror.get("a", 1, 1)], [...Array(3)]);
const live = await cluster.live("rows", "all");
assert.equal(live.get("a", 2), "bob");
live.close();

// A part never changes, nor do the tables in it.
const whole = await cluster.mirror("rows");
await cluster.call("rows", "put", ["a", 1, "old"]);
const tables = whole.get("tables");
await cluster.call("rows", "put", ["a", 1, "new"]);
assert.deepEqual([tables.a[0], whole.get("tables", "a", 1)], ["old", "new"]);
whole.close();

// Reading an entry makes no later change copy its table.
await cluster.call("rows", "put", ["a", 1, "cy"]);
const slice = Array.prototype.slice;
let copies = 0;
Array.prototype.slice = function (...args) {
  if (this[1] === "bob") copies++;
  return slice.apply(this, args);
};
assert.equal(mirror.get("a", 1), "cy");
await cluster.call("rows", "put", ["a", 1, "di"]);
Array.prototype.slice = slice;
assert.deepEqual([mirror.get("a", 1), copies], ["di", 0]);

mirror.close();
assert.throws(() => mirror.get("a"), { code: "closed" });
await cluster.close();
console.log("ok");
