// A worker for TestWorkers. A job N lasts until the counter reaches abs(N).
// A negative one first stops the worker and increments the counter.
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, Counter, Queue } from "./syncsh.js";

const cluster = new Cluster();
const stop = new AbortController();
await new Queue(cluster, process.argv[2]).consume<number>(
  async (job) => {
    if (job.value < 0) {
      stop.abort();
      await new Counter(cluster).inc();
    }
    while ((await new Counter(cluster).get()) < Math.abs(job.value)) await sleep(50);
  },
  { concurrency: Number(process.argv[3]), signal: stop.signal },
);
console.log("stopped");
