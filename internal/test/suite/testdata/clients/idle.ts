// For each line of input, makes a call, and prints "ok" or the error.
import { createInterface } from "node:readline";
import { Cluster, Counter } from "./syncsh.js";

const counter = new Counter(new Cluster(undefined, 30_000));
createInterface(process.stdin).on("line", async () => {
  console.log(await counter.inc().then(() => "ok", String));
});
