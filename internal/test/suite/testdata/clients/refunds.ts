// Refunds a part of a payment, acknowledges a job, and prints what happens.
import { Cluster, Ledger, Queue, SyncshError } from "./syncsh.js";

async function codeOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (e) {
    if (e instanceof SyncshError) return e.code;
    throw e;
  }
  return "accepted";
}

const cluster = new Cluster();
const ledger = new Ledger(cluster);
await ledger.open("ts");
await ledger.deposit("ts", 100, "ts/paid");
await ledger.refund("ts/paid", 40, "ts/refund");
await ledger.refund("ts/paid", 40, "ts/refund");
const payment = await ledger.payment("ts/paid");
console.log(`after a refund and its retry: ${await ledger.balance("ts")}, refunded ${payment?.refunded}`);
console.log("a refund of too much:", await codeOf(ledger.refund("ts/paid", 61, "ts/more")));
console.log("reverse with an amount:", await codeOf(cluster.call("ledger", "reverse", ["ts/paid", 10])));
await ledger.reverse("ts/paid");
console.log(`after the reversal: ${await ledger.balance("ts")}`);

const queue = new Queue(cluster);
await queue.put("mail");
const job = await queue.reserve();
if (!job) throw new Error("no job is ready");
console.log("ack of an id:", await codeOf(queue.ack(job.id)));
console.log("ack of a receipt:", (await queue.ack(job.receipt)) ? "valid" : "expired");
await cluster.close();
