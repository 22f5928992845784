// Prints the same as edges.py.
import { isDeepStrictEqual } from "node:util";
import { Cluster, Counter, Kv, Lock } from "./syncsh.js";

const cluster = new Cluster(undefined, 60_000), reader = new Cluster(process.env["READER"], 60_000);
const counter = new Counter(cluster), kv = new Kv(cluster), lock = new Lock(cluster);

async function failing(call: Promise<unknown>) {
  await call.then(
    (value) => console.log("no error:", value),
    (e) => console.log(e.code, e.happened ? "happened" : "not", e.detail),
  );
}

const values = await Promise.all(Array.from({ length: 3000 }, () => counter.inc()));
console.log("different values:", new Set(values).size);
console.log(await lock.try_acquire_results("door", "ann", 60).then(([, holder]) => holder === null), (await lock.try_acquire_results("door", "ben", 60))[1]);
const same: boolean[] = [];
for (const value of [
  true, 1.5, -Infinity, NaN, new Uint8Array([0, 255]), [{ a: [1, 2] }], 'é\u2028"\\',
  new Map<unknown, unknown>([[1, "one"], ["1", 1]]), { $bytes: "AA==" },
]) {
  await kv.set("value", value);
  same.push(isDeepStrictEqual(await kv.get("value"), value));
}
console.log(...same, await kv.set("value", new Map([["$bytes", "AA=="]])).catch((e) => e instanceof TypeError));
console.log((await kv.get("nothing")) === null, await kv.get("nothing", "else"), (await kv.keys()).length);
await failing(kv.set([] as any, 1));
await failing(cluster.call("counter", "nothing", []));
await failing(cluster.query("counter", "inc", []));
await failing(cluster.watch("nothing").next());
await failing(new Counter(reader).inc());
const watch = cluster.watch("counter", "value");
await watch.next();
const waits = watch.next();
await watch.return();
console.log("watch has ended:", (await waits).done);
const before = await new Counter(reader).get();
await counter.inc();
await new Promise((done) => setTimeout(done, 2500)); // the session expires
console.log((await counter.inc()) - before, "calls");
process.exit();
