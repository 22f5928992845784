// Opens a mirror, waits for a line, and then compares the mirror with a query after each change. Prints "ok".
import assert from "node:assert/strict";
import { once } from "node:events";
import { Board, Cluster } from "./syncsh.js";

const cluster = new Cluster();
const board = new Board(cluster);
const mirror = await cluster.mirror("board");
const parted = await cluster.mirror("board"); // read only with get()
console.log("ready");
await once(process.stdin, "data");

/** Returns the paths of a value's parts, each with the part. */
function parts(value: unknown, path: (string | number)[] = []): [(string | number)[], unknown][] {
  let entries: [string | number, unknown][] = [];
  if (value instanceof Map) entries = [...value];
  else if (Array.isArray(value)) entries = value.map((v, i) => [i + 1, v]);
  else if (typeof value === "object") entries = Object.entries(value!);
  return [[path, value], ...entries.flatMap(([key, v]) => parts(v, [...path, key]))];
}

// What get() has returned never changes.
const kept: [unknown, unknown][] = [];
for (let i = 0; i < 200; i++) {
  await board.change();
  const all = await board.all();
  assert.deepEqual(mirror.value, all);
  for (const [path, want] of parts(all).slice(1)) {
    kept.push([parted.get(...path), want]);
    assert.equal(parted.get(...path, "missing"), undefined);
    assert.equal(parted.get(...path, 0, 1), undefined);
  }
}
for (const [got, want] of kept) assert.deepEqual(got, want);
assert.equal(mirror.value.fixed.get(2), "b");
await cluster.close();
console.log("ok");
