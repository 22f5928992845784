// Counts from eight places at once until a line comes, and prints how often that was
// acknowledged. Meanwhile it follows the tally, until that is above the value in the next
// line, and prints the last event and the last value.
import { createInterface } from "node:readline";
import { Cluster, Tally } from "./syncsh.js";

const cluster = new Cluster(undefined, 60_000);
const tally = new Tally(cluster);
const lines = createInterface(process.stdin)[Symbol.asyncIterator]();
let counted = 0, counting = true, end = Infinity;

async function events(): Promise<number> {
  let seen = 0;
  for await (const e of cluster.events("counted", 0)) {
    if (e.values[0] !== ++seen) throw new Error(`event ${e.values[0]} instead of ${seen}`);
    if (seen === 2 * end + 2) break;
  }
  return seen;
}

async function place(): Promise<number> {
  for await (const { value } of cluster.watch("tally", "value")) if (value > end) return value;
  return 0;
}

const followed = Promise.all([events(), place()]);
await Promise.all([
  lines.next().then(() => (counting = false)),
  ...Array.from({ length: 8 }, async () => {
    for (; counting; counted++) await tally.inc();
  }),
]);
console.log(counted);
end = Number((await lines.next()).value);
console.log("follows");
console.log(...(await followed));
process.exit();
