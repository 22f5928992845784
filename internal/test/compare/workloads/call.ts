// Makes transfers one at a time in each task, for clients.go: node call.ts syncsh|redis ADDRESS TASKS
// With the argument "version", it prints that of ioredis.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { Bank, Cluster } from "./bank_client.ts";

const SCRIPT = `
if tonumber(redis.call("GET", KEYS[1])) < tonumber(ARGV[1]) then return redis.error_reply("insufficient funds") end
redis.call("INCRBY", KEYS[2], ARGV[1])
return redis.call("DECRBY", KEYS[1], ARGV[1])`;

type Transfer = (source: string, target: string, amount: number) => Promise<unknown>;

const [system, address, tasks] = process.argv.slice(2);
const require = createRequire(import.meta.url);

async function connect(): Promise<Transfer> {
  if (system === "syncsh") {
    const bank = new Bank(new Cluster(address, 60_000));
    return (source, target, amount) => bank.transfer(source, target, amount);
  }
  const Redis = require("ioredis");
  const client = new Redis(`redis://${address}`);
  const sha: string = await client.script("LOAD", SCRIPT);
  return (source, target, amount) => client.evalsha(sha, 2, source, target, amount);
}

async function serve(send: Transfer): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const [, calls, accounts]: [string, number, number] = JSON.parse(line);
    const task = async (): Promise<void> => {
      for (let i = 0; i < calls; i++) await send(`account:${(i % accounts) + 1}`, "account:0", 1);
    };
    await Promise.all(Array.from({ length: Number(tasks) }, task));
    console.log("null");
  }
}

if (system === "version") console.log(require("ioredis/package.json").version);
else await serve(await connect());
