// Prints each value that a mirror, a live query and a watch report.
import { Cluster } from "./syncsh.js";

const cluster = new Cluster(undefined, 60_000);
const copies = { mirror: await cluster.mirror("notes", "count"), live: await cluster.live("notes", "greeting") };
for (const [kind, copy] of Object.entries(copies)) {
  copy.onChange((value) => console.log(kind, value));
  console.log(kind, copy.value);
}
for await (const change of cluster.watch("notes", "count")) console.log("watch", change.value);
