// A contender of helpertable_test.go.
import { createInterface } from "node:readline";
import { Cluster, Lock, Pqueue, Queue, Rwlock, Semaphore, SyncshError } from "./syncsh.js";

type Contention = { connect: string; object: string; instance: string; mode: string; wait: number };

const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
let stop = new AbortController();
process.on("SIGINT", () => stop.abort("cancelled"));

async function work() {
  console.log("working");
  await input.next();
}

async function consume(queue: Queue | Pqueue, wait: number): Promise<string> {
  const timer = setTimeout(() => stop.abort("timeout"), wait * 1000);
  await queue.consume(() => work().then(() => stop.abort("done")), { seconds: 3600, signal: stop.signal });
  clearTimeout(timer);
  return stop.signal.reason;
}

async function contend({ connect, object, instance, mode, wait }: Contention): Promise<string> {
  const cluster = new Cluster(connect, 60_000);
  const options = { ttl: 3600, wait, signal: stop.signal };
  switch (object) {
    case "lock":
      await new Lock(cluster, instance).hold("door", work, options);
      return "done";
    case "semaphore":
      await new Semaphore(cluster, instance).hold("door", work, options);
      return "done";
    case "rwlock": // "write" is the default
      await new Rwlock(cluster, instance).hold("door", work, mode === "read" ? { ...options, mode } : options);
      return "done";
    default:
      return consume(new (object === "queue" ? Queue : Pqueue)(cluster, instance), wait);
  }
}

for (let line = await input.next(); !line.done; line = await input.next()) {
  stop = new AbortController();
  const failed = (e: unknown) => (e instanceof SyncshError && e.code === "locked" ? "timeout" : String(e));
  console.log(await contend(JSON.parse(line.value)).catch(failed));
}
