// A worker for TestWorkerPromises, which describes the protocol.
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, Queue, type ReservedJob, SyncshError } from "./syncsh.js";

const [concurrency, seconds, timeout] = process.argv.slice(3).map(Number) as [number, number, number];
const queue = new Queue(new Cluster(undefined, timeout * 1000), process.argv[2]);

async function work(job: ReservedJob<string>) {
  console.log(`began ${job.value} ${job.tries}`);
  if (job.key !== undefined) console.log(`key ${job.key}`);
  const kind = job.tries === 1 ? job.value : "succeed";
  if (kind === "raise" || job.value === "poison") throw new Error("out of paper");
  if (kind === "timeout") await sleep(3600_000, null, { signal: AbortSignal.timeout(10) });
  if (kind === "cancelled") await sleep(3600_000, null, { signal: AbortSignal.abort() });
  if (kind === "postpone") await job.fail(3600);
  while ((kind.startsWith("hold") && !existsSync(kind)) || (kind === "lose" && !job.signal.aborted)) await sleep(100);
  console.log(`ended ${job.value} ${job.tries}`);
}

const stop = new AbortController();
process.on("SIGTERM", () => {
  stop.abort();
  console.log("stopping");
});
for (;;) {
  try {
    await queue.consume(work, { concurrency, seconds, delay: 0.01, signal: stop.signal });
    break;
  } catch (e) {
    if (!(e instanceof SyncshError)) throw e;
    console.log(`error ${e.code}`);
    await sleep(200);
  }
}
