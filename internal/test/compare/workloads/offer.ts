// Offers open-loop load through the generated client: node offer.js OFFER, as in openloop.go.
import { Cluster, SyncshError, Tally, Work } from "./work_client.js";

declare const process: { argv: string[] };

interface Offer {
  addr: string;
  loops: number;
  slow_rate: number;
  cheap_rate: number;
  seconds: number;
  timeout: number;
}

interface Outcome {
  sent: number;
  ended: number;
  happened: boolean | null;
}

const offer: Offer = JSON.parse(process.argv[2]);
const cluster = new Cluster(offer.addr, 1000 * offer.timeout);

function now(): number {
  return performance.now() / 1000;
}

async function timed(call: () => Promise<unknown>, start: number): Promise<Outcome> {
  const sent = now() - start;
  let happened: boolean | null = true;
  try {
    await call();
  } catch (e) {
    if (!(e instanceof SyncshError)) throw e;
    happened = e.happened;
  }
  return { sent, ended: now() - start, happened };
}

async function atRate(rate: number, call: () => Promise<unknown>): Promise<Outcome[]> {
  const start = now(), calls: Promise<Outcome>[] = [];
  for (let elapsed = 0; elapsed < offer.seconds; elapsed = now() - start) {
    while (calls.length <= elapsed * rate) calls.push(timed(call, start));
    await new Promise((resolve) => setTimeout(resolve, 1000 * (calls.length / rate - elapsed)));
  }
  return Promise.all(calls);
}

const work = new Work(cluster), tally = new Tally(cluster);
const [slow, cheap] = await Promise.all([
  atRate(offer.slow_rate, () => work.slow(offer.loops)),
  atRate(offer.cheap_rate, () => tally.cheap()),
]);
console.log(JSON.stringify({ slow, cheap }));
await cluster.close();
