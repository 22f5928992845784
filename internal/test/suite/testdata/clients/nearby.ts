// Takes a step for each line of input. Each use has a client of its own, which nothing else moves to another node.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "./syncsh.js";

const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const connect = (): Cluster => new Cluster(undefined, 40_000);

await input.next();
const mirrors = [await connect().mirror("kv", "data", "idle"), await connect().live("kv", "get", ["idle"])];
const watch = connect().watch("kv", "data", "typescript");
await watch.next();
console.log("ok");

await input.next();
const reader = connect();
await reader.query("kv", "len", []);
const moved = performance.now();
while (performance.now() < moved + 7000) { // after 5 s, it looks for a nearer node
  await reader.query("kv", "len", []);
  await sleep(200);
}
while (mirrors.some((mirror) => mirror.age > 3000)) await sleep(100);
console.log("ok");

await input.next();
await connect().call("kv", "set", ["typescript", "ok"]);
for await (const { value } of watch) {
  if (value) console.log(value);
}
