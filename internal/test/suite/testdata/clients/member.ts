// Runs a member with the options in its argument, and executes the commands on its input.
import { createInterface } from "node:readline";
import { Counter, LocalNode } from "./syncsh.js";

const report = (e: Error) => console.log(e.message);
const options = { ...JSON.parse(process.argv[2]!), timeout: 120_000, logLevel: "error", onExit: report };
const cluster = await LocalNode.start(...process.argv.slice(3), options).catch(report);
if (cluster) {
  console.log(`${cluster.pid}`);
  for await (const command of createInterface({ input: process.stdin })) {
    if (command === "inc") {
      console.log(`${await new Counter(cluster).inc()}`);
    } else if (command === "pid") {
      console.log(`${cluster.pid}`);
    } else if (command === "status") {
      const { nodes, leader } = await cluster.status();
      console.log(`${nodes.filter((node) => node.alive).length} alive, led by ${leader}`);
    } else if (command === "close") {
      await cluster.close();
      console.log("closed");
    }
  }
}
