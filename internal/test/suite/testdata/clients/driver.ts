// Executes the commands of scenarios_test.go, one JSON array per line.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect, isDeepStrictEqual } from "node:util";
import { Cluster, Kv, Lock, Queue, SyncshError } from "./syncsh.js";

let cluster = new Cluster(), changes = cluster.watch("kv"), state = 1;

function random(n: number): number {
  state = (state * 48271) % 2147483647;
  return state % n;
}

function pick<T>(list: T[]): T {
  return list[random(list.length)]!;
}

function scalar(lossy: unknown[]): unknown {
  if (random(20) === 0) {
    const unsupported = [null, new Set([1]), new Date(0), 5n, () => 1, "\ud800", new Uint8Array([97]), new Map(), new Map([["a", 1]]), new URL("http://a/")];
    return lossy[lossy.push(pick(unsupported)) - 1];
  }
  return pick([
    random(2) === 0, random(10) - 5, (random(1e6) + 1) * 10 ** (random(600) - 300), (random(1e9) * 1e6 + 1) * 2 ** random(30),
    pick([NaN, -Infinity, "", "1", "$map", 'é/"\\\n\u2028\0😀']), new Uint8Array([255, random(256)]),
  ]);
}

/** A random value. Appends to lossy what can't come back equal. */
function value(lossy: unknown[], depth = 0): unknown {
  const n = random(4), kind = random(depth < 3 ? 6 : 2);
  if (kind < 2 && depth > 0) return scalar(lossy);
  const items = Array.from({ length: n }, () => value(lossy, depth + 1));
  if (kind < 3 || (n === 0 && kind > 3)) return items;
  if (kind === 3) return Object.fromEntries(items.map((v) => [pick(["a", "1", "$map", "$number", "", "__proto__"]), v]));
  return new Map(items.map((v, i) => [kind === 4 ? i + 1 : [1001, "1001", false][i], v]));
}

const commands: Record<string, (...args: never[]) => unknown> = {
  connect: (target: string, seconds: number) => void (cluster = new Cluster(target, seconds * 1000)),
  call: (object: string, method: string, ...args: unknown[]) => cluster.call(object, method, args),
  create: (name: string, prototype: string) => cluster.create(name, prototype),
  drop: (name: string) => cluster.drop(name),
  async watch(object: string, ...path: unknown[]) {
    await changes.return();
    changes = cluster.watch(object, ...path);
  },
  next: async () => (await changes.next()).value?.value,
  burst: async (n: number, size: number) => (await Promise.all(Array.from({ length: n }, (_, i) => new Kv(cluster).set(`burst${i}`, "x".repeat(size))))).length,
  async roundtrip(object: string, seed: number, n: number) {
    const kv = new Kv(cluster, object);
    for (state = seed; n > 0; n--) {
      const lossy: unknown[] = [], v = value(lossy);
      try {
        await kv.set("v", v);
      } catch (e) {
        if (lossy.length === 0) return `${inspect(v, false, null)} was rejected: ${e}`;
        continue;
      }
      const got = await kv.get("v");
      if (!isDeepStrictEqual(got, v)) return `${inspect(v, false, null)} came back as ${inspect(got, false, null)}`;
    }
    return "equal";
  },
  hold: (name: string, ttl: number, wait: number, seconds: number) =>
    new Lock(cluster).hold(name, async ({ token, signal }) => {
      console.log(token);
      signal.addEventListener("abort", () => console.log("interrupted"));
      await sleep(seconds * 1000, null, { signal });
    }, { ttl, wait }),
  async postpone(object: string, delay: number) {
    const queue = new Queue(cluster, object);
    await queue.add("first", { key: "k" });
    await queue.add("second", { key: "k", replace: true, delay });
    return [(await queue.find("k"))?.state, (await queue.list("delayed"))[0]?.key, (await queue.cancel("k"))?.value];
  },
  async expire(key: string, ttl: number) {
    await new Kv(cluster).expire(key, ttl);
    return (await new Kv(cluster).ttl(key))[0];
  },
  async consume(object: string, n: number, ttl: number, seconds: number) {
    const seen: string[] = [], stop = new AbortController();
    await new Queue(cluster, object).consume<string>(async (job) => {
      if (seen.push(`${job.value}:${job.tries}`) === n) stop.abort();
      await sleep(job.value === "slow" ? seconds * 1000 : 0);
      if (seen.at(-1) === "bad:1") throw new Error("bad");
    }, { seconds: ttl, delay: 0.01, signal: stop.signal, onError() {} });
    return seen;
  },
};

for await (const line of createInterface(process.stdin)) {
  const [command, ...args] = JSON.parse(line) as [string, ...never[]];
  try {
    console.log(JSON.stringify((await commands[command]!(...args)) ?? null));
  } catch (e) {
    if (!(e instanceof SyncshError)) throw e;
    console.log("error", e.code, e.happened);
  }
}
process.exit();
