// For each line "ACTION MODE BOUND" of input, creates a client with these options and prints what the action gives.
import { createInterface } from "node:readline";
import { Cluster, Kv, LocalNode, Queue, SyncshError } from "./syncsh.js";

type Options = { timeout: number; read: "stale" | undefined; maxStaleness: number | undefined };

const actions: Record<string, (options: Options) => Promise<unknown>> = {
  async query(options) {
    const cluster = new Cluster(undefined, options);
    const values = await Promise.all([cluster, cluster.actingAs("ann")].map((c) => new Kv(c).get("colour")));
    return [...new Set(values)].join(" ");
  },

  hurry: (options) => new Kv(new Cluster(undefined, { ...options, timeout: 1000 })).get("colour"),

  misuse: (options) => new Cluster(undefined, options).query("kv", "set", ["colour", "blue"]),

  async mirror(options) {
    const cluster = new Cluster(undefined, options);
    const copy = await cluster.mirror("kv", "data", "typescript", { maxStaleness: null });
    await new Kv(cluster).set("typescript", "written");
    const { value } = copy;
    await cluster.close();
    return value;
  },

  async consume(options) {
    const queue = new Queue(new Cluster(undefined, options)), done = new AbortController();
    await queue.consume((job) => done.abort(job.value), { signal: done.signal });
    return done.signal.reason;
  },

  async local(options) {
    const node = await LocalNode.start("kv", { program: process.env["PROGRAM"]!, ...options });
    const mode = await node.query("kv", "set", ["colour", "blue"]).catch((e) => /read=(\w+)/.exec(e.detail)?.[1]);
    await node.close();
    return mode;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [action, mode, bound] = line.split(" ");
  const read = mode === "-" ? undefined : (mode as "stale");
  try {
    console.log(await actions[action!]!({ timeout: 60_000, read, maxStaleness: bound === "-" ? undefined : Number(bound) }));
  } catch (e) {
    console.log(e instanceof SyncshError ? e.code : e instanceof RangeError ? "invalid" : e);
  }
}
