// Checks how the client follows its visitor, with the tokens of a gateway and with the cookies of a proxy.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, Notes, type SyncshError } from "./syncsh.js";

const { GATEWAY, NODE, SECRET } = process.env as Record<string, string>;
const timeout = 60_000;

function sign(sub: string, seconds = 3600): string {
  const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const text = `${encode({ alg: "HS256" })}.${encode({ aud: "notes", sub, exp: Math.floor(Date.now() / 1000) + seconds })}`;
  return `${text}.${createHmac("sha256", SECRET!).update(text).digest("base64url")}`;
}

async function eventually(holds: () => unknown) {
  while (!holds()) await sleep(20);
}

const outcome = (call: Promise<unknown>) => call.then(() => "ok", (e: SyncshError) => `${e.code}:${e.happened}`);
const notesOf = (name: string) => new Notes(new Cluster(GATEWAY, { timeout, token: () => sign(name) })).mine();

let cookie = "";
let intercept: (url: string) => Response | undefined = () => undefined;
const realFetch = fetch;
globalThis.fetch = async (url, init) => {
  const proxy = String(url).includes(NODE!) ? { "Syncsh-As": `%proxy "visitor:${cookie}"` } : {};
  return intercept(String(url)) ?? realFetch(url, { ...init, headers: { ...init?.headers, ...proxy } });
};

{ // A client without the option token learns the anonymous caller's name, and its later queries expect that.
  const notes = new Notes(new Cluster(GATEWAY, timeout));
  const greeting = await notes.greeting();
  assert.equal(await notes.greeting(), greeting);
  const live = await notes.live.greeting();
  assert.equal(live.value, greeting);
  live.close();
  assert.equal(await outcome(notes.mine()), "login:false");
  assert.equal(await outcome(notes.add("a stranger's")), "login:false");
}

{ // A call is for whoever is logged in when it begins, even if that changes before it is sent.
  let user: string | undefined = "änn";
  const notes = new Notes(new Cluster(GATEWAY, { timeout, token: async () => user && sign(user) }));
  const hers = [outcome(notes.add("hers")), outcome(notes.mine()), outcome(notes.live.mine())];
  user = "bob";
  const his = outcome(notes.add("his"));
  assert.deepEqual(await Promise.all([...hers, his]), ["denied:false", "denied:false", "denied:false", "ok"]);

  // The same holds for a call that is retried. One that began for the visitor who is back may continue.
  let refused = 0;
  const busy = { code: "no_leader", status: 503, detail: "an election", happened: false };
  for (const [next, want] of [["bob", "ok"], ["änn", "denied:false"]]) {
    intercept = () => (refused++, Response.json(busy, { status: 503 }));
    const retried = outcome(notes.add(`before ${next}`));
    await eventually(() => refused > 2);
    user = next;
    refused = 0;
    intercept = () => undefined;
    assert.equal(await retried, want);
  }
  user = undefined;
  assert.equal(await outcome(notes.add("nobody's")), "login:false");
  assert.deepEqual([await notesOf("änn"), await notesOf("bob")], [[], ["his", "before bob"]]);
}

{ // A token may be slow to come, fail for a while, expire on its way, or have a key that the gateway has yet to fetch.
  const answers: (() => string | Promise<string>)[] = [];
  const notes = new Notes(new Cluster(GATEWAY, { timeout, token: () => answers.shift()?.() ?? sign("cat") }));
  answers.push(() => sleep(500, sign("cat")), () => Promise.reject(new Error("offline")), () => sign("cat", -1));
  await notes.add("once");
  assert.equal(answers.length, 0);

  let outdated = 3;
  const unknownKey = { code: "login", status: 401, detail: "retry", happened: false };
  intercept = () => (outdated-- > 0 ? Response.json(unknownKey, { status: 401, headers: { "Retry-After": "1" } }) : undefined);
  assert.deepEqual(await notes.mine(), ["once"]);
}

{ // A bad token is an error at once, and a token() that never works is one at the deadline.
  const add = (token: () => string | Promise<string>, ms = timeout) => new Notes(new Cluster(GATEWAY, { timeout: ms, token })).add("x");
  await assert.rejects(add(() => sign("dan", -1)), /login: the token has expired/);
  await assert.rejects(add(() => "a\nb"), /login: token\(\) must return a JWT/);
  await assert.rejects(add(() => Promise.reject(new Error("offline")), 1000), /login: token\(\) failed: offline/);
  assert.match(await outcome(add(() => new Promise(() => {}), 200)), /:false$/);
  assert.throws(() => new Cluster(GATEWAY, { token: sign("dan") as never }), /must be a function/);
}

{ // A live query outlasts its tokens, and ends after a logout.
  let user: string | undefined = "eve";
  const life = 4;
  const notes = new Notes(new Cluster(GATEWAY, { timeout, token: () => user && sign(user, life) }));
  const mine = await notes.live.mine({ maxStaleness: null });
  let renewals = 0;
  intercept = (url) => void (url.includes("?index=0&") && renewals++);
  await sleep(1000 * (life + 1));
  await eventually(() => renewals > 0);
  await notes.add("later");
  await eventually(() => mine.getSnapshot().value.length > 0);
  user = undefined;
  await eventually(() => mine.getSnapshot().error?.code === "login");
}

{ // Public subscriptions follow whoever is logged in, on one connection, and leave writes alone.
  let user: string | null = null;
  const cluster = new Cluster(GATEWAY, { timeout, token: () => user && sign(user) });
  const notes = new Notes(cluster);
  let unshared = 0;
  intercept = (url) => void (url.includes("/live/") && !url.includes("stream=") && unshared++);
  const mirror = await notes.live.greeting({ maxStaleness: null });
  const store = cluster.store("", () => notes.live.greeting({ maxStaleness: null }));
  const unsubscribe = store.subscribe(() => assert.ifError(store.getSnapshot().error));
  const shows = (text: string) => eventually(() => mirror.value === text && store.getSnapshot().value === text);
  await shows("visitor: has 0");
  assert.equal(await outcome(notes.live.mine()), "login:false");

  for (user of ["hal", "ida", null, "jan"]) {
    await shows(await notes.greeting()); // no write has caused this result
    assert.equal(await outcome(notes.add("one")), user ? "ok" : "login:false");
    await shows(user ? `visitor:${user} has 1` : "visitor: has 0");
  }

  // Nor do they lift the block that a previous visitor's subscription sets, or end with a change while they open.
  const his = await notes.live.mine();
  const opening = notes.live.greeting({ maxStaleness: null });
  user = "kim";
  assert.equal(await outcome(notes.add("his click")), "denied:false");
  assert.equal((await opening).value, "visitor:kim has 0");
  assert.equal(await outcome(notes.add("his second click")), "denied:false");
  his.close();
  await notes.add("hers");
  assert.equal(unshared, 0);
  unsubscribe();
  await cluster.close();
}

// A store notices a login by itself, even after an expired token of the same visitor. Its own retries are disabled.
for (let token of [null, sign("lea", -1)]) {
  const realTimeout = setTimeout;
  globalThis.setTimeout = ((run: () => void, ms: number) => realTimeout(run, ms >= 1000 ? 1e9 : ms)) as typeof setTimeout;
  const cluster = new Cluster(GATEWAY, { timeout, token: () => token });
  const store = cluster.store(undefined, () => cluster.live("notes", "mine"));
  const unsubscribe = store.subscribe(() => {});
  await eventually(() => store.getSnapshot().error?.code === "login");
  globalThis.setTimeout = realTimeout;
  token = sign("lea");
  await eventually(() => store.getSnapshot().value);
  unsubscribe();
}

// A tab that shows only the previous visitor can't write for the next, with any kind of subscription.
const subscriptions: Record<string, (cluster: Cluster) => Promise<() => unknown>> = {
  async live(cluster) {
    const mirror = await cluster.live("notes", "mine");
    return () => mirror.close();
  },
  async store(cluster) {
    const store = cluster.store(undefined, () => cluster.live("notes", "mine"));
    const unsubscribe = store.subscribe(() => {});
    await eventually(() => store.getSnapshot().value);
    return unsubscribe;
  },
  async watch(cluster) {
    const watch = cluster.watch("notes");
    await watch.next();
    return () => watch.return();
  },
};
for (const [kind, subscribe] of Object.entries(subscriptions)) {
  for (const cluster of [new Cluster(NODE, timeout), new Cluster(GATEWAY, { timeout, token: () => sign(cookie) })]) {
    const notes = new Notes(cluster);
    cookie = "fay";
    const closeHers = await subscribe(cluster);
    cookie = `gil ${kind}`;
    assert.equal(await outcome(notes.add("her click")), "denied:false", kind);
    await sleep(400); // her subscription ends meanwhile
    assert.equal(await outcome(notes.add("her second click")), "denied:false", kind);
    await cluster.actingAs(`visitor:${cookie}`).call("notes", "add", ["named"]);

    const closeHis = await subscribe(cluster);
    await notes.add("beside hers");
    await closeHis();
    await closeHers();
    await notes.add("alone");
    assert.deepEqual((await notes.mine()).slice(-3), ["named", "beside hers", "alone"]);
  }
}

console.log("ok");
process.exit();
