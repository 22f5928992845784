// Checks mirrors and helpers against a LocalNode, and prints "ok".
import assert from "node:assert/strict";
import { type Socket, connect, createServer } from "node:net";
import { Cluster, Counter, LocalNode, type Mirror, Queue, type SyncshError, World } from "./syncsh.js";

const cluster = await LocalNode.start("local.lua", "counter", "queue"), world = new World(cluster);

/** An empty table has no form of its own. */
function plain(v: unknown): unknown {
  if (typeof v !== "object" || v === null) return v;
  const entries = (v instanceof Map ? [...v] : Object.entries(v)).map(([key, x]) => [`${typeof key} ${key}`, plain(x)]);
  return entries.length === 0 ? [] : [v.constructor.name, Object.fromEntries(entries)];
}

/** Waits until a mirror's error has a code. */
function reports(m: Mirror, code: string | undefined): Promise<void> {
  return new Promise((resolve) => {
    const check = () => m.getSnapshot().error?.code === code && resolve();
    m.subscribe(check);
    check();
  });
}

{ // Values follow writes, and never change.
  const m = await cluster.mirror("world", "root"), kept = [];
  for (let i = 0; i < 300; i++) {
    await world.stir();
    if (i % 3 === 0) continue; // then tables change in place
    assert.deepEqual(plain(m.value), plain(await world.get()));
    kept.push([m.value, structuredClone(m.value)]);
  }
  for (const [value, was] of kept) assert.deepEqual(value, was);
  const [before, snapshot] = [m.index, m.getSnapshot()];
  await new Counter(cluster).inc();
  assert(m.index > before && m.getSnapshot() === snapshot);
  m.close();
  assert.throws(() => m.value, { code: "closed" });
}

{ // Listeners see whole calls.
  const m = await cluster.mirror<{ a: number; b: number }>("world", "pair"), sums = new Set<number>();
  m.onChange(({ a, b }) => sums.add(a + b));
  const moves = await Promise.all(Array.from({ length: 500 }, () => world.move()));
  assert(moves.every((b, i) => b === i + 1));
  assert.deepEqual([m.value.b, [...sums]], [500, [100]]);

  // Subscriptions start where they should.
  const { index } = m;
  await world.move();
  const events = cluster.events("moved");
  await world.move();
  assert.deepEqual((await events.next()).value?.values, [502]);
  assert.deepEqual((await cluster.events("moved", { fromIndex: index }).next()).value?.values, [501]);
}

{ // Large tables load in pages.
  await world.fill(8000);
  const { big } = (await cluster.mirror("world")).value;
  assert.deepEqual([big.list.length, big.list[7999], Object.keys(big.names).length, big.ids.get(16000)], [8000, "value number 8000", 8000, "value number 8000"]);
}

const upstreams = new Map<Socket, Socket>();
let frozen = false;
const relay = createServer((near) => {
  const far = connect(Number(cluster.address.split(":")[1]), "127.0.0.1");
  upstreams.set(near.on("error", () => {}), far.on("error", () => {}));
  if (!frozen) near.pipe(far).pipe(near);
});
await new Promise<void>((resolve) => relay.listen(0, "127.0.0.1", resolve));
const relayed = new Cluster(`127.0.0.1:${(relay.address() as { port: number }).port}`, 3_600_000);

function freeze() {
  frozen = true;
  for (const far of upstreams.values()) far.unpipe();
}

/** Closes the relay's connections, and passes new ones on. */
function cut() {
  frozen = false;
  upstreams.forEach((far, near) => (near.destroy(), far.destroy()));
}

{ // A mirror reports staleness and drops, also to a listener that comes late.
  await cluster.create("mine", "counter");
  const m = await relayed.mirror("mine", "value", { maxStaleness: 500 });
  freeze();
  await reports(m, "stale");
  assert.throws(() => m.value, { code: "stale" });
  await cluster.call("mine", "inc", []);
  cut();
  await reports(m, undefined);
  assert.equal(m.getSnapshot().value, 1);
  await cluster.drop("mine");
  await reports(m, "not_found");
  await assert.rejects(cluster.mirror("mine"), { code: "not_found" });
  assert.equal((await new Promise<SyncshError>((resolve) => m.onChange(() => {}, resolve))).code, "not_found");
}

{ // A suspension, which only the wall clock shows, ages a mirror. It recovers even if the clock was merely set forward.
  const m = await relayed.mirror("counter", "value", { maxStaleness: 600_000 }), { now } = Date;
  Date.now = () => now() + 3_600_000;
  assert.throws(() => m.value, { code: "stale" });
  assert.equal(m.getSnapshot().error?.code, "stale");
  await reports(m, undefined);
  Date.now = now;
  assert.equal(m.value, 1);
  m.close();
}

{ // During a migration, a mirror that reconnects keeps its value. One that has missed the beginning holds up no call.
  const deploy = async (version: number, migrate: string) => {
    const body = `local R = object("rates", {version = ${version}, stepwise = true})
      function R:init() self.eur = 7 end
      function R:migrate(_, cursor) ${migrate} end`;
    assert((await fetch(`http://${cluster.address}/v1/scripts/rates.lua`, { method: "PUT", body })).ok);
  };
  const halts = "self.eur = 0; assert(not cursor); return 1", inc = () => relayed.call("counter", "inc", []);
  await deploy(1, "");
  const m = await relayed.mirror("rates", "eur", { maxStaleness: null });
  await deploy(2, halts);
  await inc();
  await reports(m, undefined);
  cut();
  await inc();
  await reports(m, undefined);
  assert.equal(m.value, 7);

  freeze();
  await deploy(2, "self.eur = 700");
  await cluster.call("counter", "inc", []);
  await deploy(3, halts);
  cut();
  await inc();
  assert.throws(() => m.value, { code: "stale" });
  await deploy(3, "self.eur = 900");
  await reports(m, undefined);
  assert.equal(m.value, 900);
  m.close();
}
cut();
relay.close();

{ // A store shows its initial value until it has a subscriber, and on the server always.
  const store = cluster.store({ a: 0, b: 0 }, "world", "pair"), initial = store.getServerSnapshot();
  assert(store.getSnapshot() === initial);
  store.subscribe(() => assert.fail("it has unsubscribed"))(); // as in React's strict mode
  let unsubscribe = () => {};
  await new Promise<void>((resolve) => (unsubscribe = store.subscribe(resolve)));
  await world.move();
  assert.deepEqual([store.getSnapshot().value.b, store.getServerSnapshot()], [503, initial]);
  unsubscribe();
  await world.move();
  assert(store.getSnapshot() === initial); // so that the next subscriber never sees an earlier visitor's value

  const missing = cluster.store(0, "missing");
  await new Promise<void>((resolve) => missing.subscribe(resolve));
  assert.equal(missing.getSnapshot().error?.code, "not_found");
}

await assert.rejects(world.fail(), (e: SyncshError) => e.traceback!.includes("local.lua"));

{ // A consumer that is stopped while it reserves gives the job back; a handler fails one with a delay.
  const queue = new Queue(cluster), early = new AbortController(), late = new AbortController();
  await queue.configure({ tries: 2 });
  await queue.put("hook");
  const consumer = queue.consume(() => assert.fail("the consumer was stopped"), { signal: early.signal });
  early.abort();
  await consumer;
  await queue.consume((job) => (late.abort(), job.fail(3600)), { signal: late.signal });
  assert.deepEqual(await queue.qsize(), [0, 1, 0]);
}

await cluster.close(); // nothing is left to keep the process alive
await assert.rejects(LocalNode.start("missing.lua"), /missing\.lua/);
process.on("exit", () => console.log("ok"));
