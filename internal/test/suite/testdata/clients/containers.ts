// Checks that the built-in containers are read whole, and prints "ok".
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { Dict, List, LocalNode, Set } from "./syncsh.js";

const cluster = await LocalNode.start("dict", "list", "set", { timeout: 120_000 });
const dict = new Dict(cluster), list = new List(cluster), set = new Set(cluster);
const numbers = Array.from({ length: 2000 }, (_, i) => i + 1), entries = numbers.map((i) => [`k${999 + i}`, i]);
assert.deepEqual([await dict.keys(), await list.values(), await set.members()], [[], [], []]);

await Promise.all([dict.update(Object.fromEntries(entries)), list.extend(numbers), set.update(numbers)]);
assert.deepEqual(await dict.items(), entries);
assert.deepEqual(await dict.keys(null, "k1499"), entries.slice(500).map(([key]) => key));
assert.deepEqual([await dict.values(), await list.values(), await set.members()], [numbers, numbers, numbers]);
assert.deepEqual(await list.values(undefined, 0), numbers);
assert.deepEqual(await list.values(2, 5), [5, 6]);

// Pages shrink if a thousand entries are more than one query may return.
execFileSync("syncsh", ["settings", "message_bytes", "4096", "-c", cluster.address], { stdio: "pipe" });
await assert.rejects(dict.items(1000));
assert.deepEqual(await dict.items(), entries);
await cluster.close();
console.log("ok");
