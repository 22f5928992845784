// The TypeScript client of TestLoadBalancer. balancer_test.go describes what it does and prints.
// With SECRET, it is a visitor of a gateway.
import { createHmac } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Board, Cluster, Lock, Queue } from "./syncsh.js";

const name = process.env["NAME"]!;
const ttl = Number(process.env["TTL"]);
const secret = process.env["SECRET"];

function sign(key: string): string {
  const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const text = `${encode({ alg: "HS256" })}.${encode({ aud: "notes", sub: name, exp: Math.floor(Date.now() / 1000) + 3600 })}`;
  return `${text}.${createHmac("sha256", key).update(text).digest("base64url")}`;
}

const token = secret && sign(secret);
const cluster = new Cluster(undefined, token ? { token: () => token } : {});
const board = new Board(cluster);
const lock = new Lock(cluster);

function report(kind: string, value: unknown) {
  console.log(`${kind} ${value}`);
}

/** A helper fails if its first request times out, as it may on a busy host. */
async function retry<T>(f: () => T | Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await f();
    } catch {
      await sleep(200);
    }
  }
}

async function call(n: number) {
  report("calls", await board.mark(name, n));
  report("acknowledged", n);
}

async function withGate() {
  report("lock", 2);
  await new Promise(() => {});
}

async function withOwnLock({ signal }: { signal: AbortSignal }) {
  signal.addEventListener("abort", () => report("lost", "own"));
  report("lock", 1);
  await retry(() => lock.hold(`gate-${name}`, withGate, { ttl }));
}

const live = await retry(() => board.live.current());
live.onChange((phase) => report("live", phase));
report("live", await retry(() => live.value));
void retry(() => lock.hold(`own-${name}`, withOwnLock, { ttl }));
void retry(() => new Queue(cluster, `jobs_${name}`).consume((job) => report("worker", job.value), { seconds: ttl }));
for (let n = 1; ; n++) {
  await call(n).catch(() => {});
  await sleep(200);
}
