// A worker of TestFailingJobs. Each job says how it fails. It prints one line with the runs, and one with its warnings.
import { Cluster, type ConsumeOptions, Queue } from "./syncsh.js";

const runs: string[] = [];
const warnings = new Set<string>();
console.warn = (text: string) => warnings.add(text.split(":")[2]!.trim().split(" ")[0]!);

class Declined extends Error {}

const stop = new AbortController();
const options: ConsumeOptions = { seconds: 600, delay: 0, signal: stop.signal, onError: () => {} };
if (process.env["DESCRIBE"] === "message") options.describe = (error) => (error as Error).message;
if (process.env["DESCRIBE"] === "broken") {
  options.describe = () => {
    throw new Declined();
  };
}

await new Queue(new Cluster(undefined, 60_000), process.env["QUEUE"]).consume<string>(async (job) => {
  runs.push(`${job.value}${job.tries}`);
  switch (job.value) {
    case "raise":
      throw new Declined("secret");
    case "fail":
      return job.fail(0, new Declined("secret"));
    case "text":
      return void job.giveUp("\udcff" + "é".repeat(10_000_000)); // it counts even if it is not awaited
    case "snooze":
      return runs.filter((run) => run === "snooze1").length === 3 ? job.giveUp() : job.snooze(0);
    case "forever":
      return job.snooze(1e6);
    default:
      stop.abort();
      return job.giveUp();
  }
}, options);
console.log(runs.sort().join(" "));
console.log([...warnings].sort().join(" "));
