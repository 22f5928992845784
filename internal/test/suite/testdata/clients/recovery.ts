// Checks that a page drops a visitor's values with their login, and recovers from faults around the gateway.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, type Mirror, type SyncshError } from "./syncsh.js";

const { GATEWAY, NODE, SECRET } = process.env as Record<string, string>;
const timeout = 30_000;
const unlimited = { maxStaleness: null };
const admin = new Cluster(NODE, timeout);

function sign(sub: string, seconds = 3600): string {
  const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const text = `${encode({ alg: "HS256" })}.${encode({ aud: "notes", sub, exp: Math.floor(Date.now() / 1000) + seconds })}`;
  return `${text}.${createHmac("sha256", SECRET!).update(text).digest("base64url")}`;
}

async function eventually(holds: () => unknown) {
  for (const by = Date.now() + timeout; !holds(); await sleep(20)) assert(Date.now() < by, `never true: ${holds}`);
}

/** A page with a proxy of its own, which may respond in place of the gateway. */
class Page {
  static all: Page[] = [];
  token: () => string | null = () => sign("ann");
  respond: (headers: Headers) => Response | undefined = () => undefined;
  connections = new AbortController();
  cluster = new Cluster(`/page${Page.all.push(this) - 1}`, { timeout, token: () => this.token() });

  /** Returns the getSnapshot() of a store that has a subscriber. */
  hook(open: () => Promise<Mirror>) {
    const store = this.cluster.store("initial", open);
    store.subscribe(() => {});
    return store.getSnapshot;
  }

  live(object: string, method: string) {
    return this.hook(() => this.cluster.live(object, method, [], unlimited));
  }

  /** Breaks the connections, and responds to all requests with a status. Resolves after several of them. */
  async fail(status: number) {
    let requests = 0;
    this.respond = () => (requests++, new Response("from the proxy", { status }));
    this.connections.abort();
    this.connections = new AbortController();
    await eventually(() => requests > 10);
  }

  /** Changes the visitor, and makes the client notice. */
  async logIn(user: string | null) {
    this.token = () => user && sign(user);
    await this.cluster.query("notes", "greeting", []);
  }
}

const realFetch = fetch;
globalThis.fetch = async (url, init) => {
  const [, number, path] = /^\/page(\d+)(.*)/.exec(String(url)) ?? [];
  const page = Page.all[Number(number)];
  if (!page) return realFetch(url, init);
  const end = new AbortController();
  for (const signal of [init?.signal, page.connections.signal]) {
    signal?.addEventListener("abort", () => end.abort(), { signal: end.signal });
  }
  return page.respond(new Headers(init?.headers)) ?? realFetch(GATEWAY + path!, { ...init, signal: end.signal });
};

const results: Promise<string>[] = [];
function scenario(name: string, run: (page: Page) => Promise<void>) {
  results.push(run(new Page()).then(() => "", (e) => `[${name}: ${e}]`));
}

for (const next of [null, "bob"]) {
  scenario(`a public query raises for ${next}`, async (page) => {
    const mirror = await page.cluster.live("news", "article", [], unlimited);
    const hook = page.live("news", "article");
    await eventually(() => hook().value === "draft");
    await page.logIn(next);
    assert.equal(hook().value, "initial");
    await eventually(() => hook().error?.code === "script" && mirror.getSnapshot().error?.code === "script");
    assert.deepEqual([hook().value, mirror.getSnapshot().value], ["initial", null]);
    await page.logIn("ann");
    await eventually(() => hook().value === "draft" && mirror.getSnapshot().value === "draft");
  });

  scenario(`${next} follows during an outage`, async (page) => {
    const kinds = [
      () => page.cluster.live("news", "article"),
      () => page.cluster.live("notes", "mine"),
      () => page.cluster.mirror("news"),
      () => page.cluster.actingAs("visitor:ann").mirror("news"),
    ];
    const mirrors = await Promise.all(kinds.map((open) => open()));
    const hooks = kinds.map((open) => page.hook(open));
    const shown = () => [...hooks, ...mirrors.map((m) => m.getSnapshot)].filter((get) => ![null, "initial"].includes(get().value)).length;
    await eventually(() => shown() === 2 * kinds.length);
    await page.fail(502);
    assert.equal(shown(), 2 * kinds.length);
    page.token = () => next && sign(next);
    await eventually(() => shown() === 0);
  });

  scenario(`${next} finds unread updates`, async (page) => {
    const watch = page.cluster.watch("news");
    await watch.next();
    await page.cluster.mirror("news"); // the write waits until the connection has delivered its change
    await page.cluster.call("news", "publish", []);
    await page.logIn(next);
    await assert.rejects(watch.next(), { code: next ? "denied" : "login" });
  });
}

scenario("a hook that has ended can't notice a logout", async (page) => {
  await admin.create("dropped", "news");
  const hook = page.live("dropped", "article");
  await eventually(() => hook().value === "draft");
  await admin.drop("dropped");
  await eventually(() => hook().error);
  assert.equal(hook().value, "initial");
});

const noKeys = { code: "login", status: 401, detail: "no keys", happened: false };
const providerFaults: Record<string, (page: Page) => void> = {
  "provider down": (page) => (page.token = () => assert.fail("provider down")),
  "has expired": (page) => (page.token = () => sign("ann", -1)),
  "no keys": (page) => {
    page.respond = (headers) => (headers.has("Authorization") ? Response.json(noKeys, { status: 401, headers: { "Retry-After": "1" } }) : undefined);
  },
};
for (const [fault, begin] of Object.entries(providerFaults)) {
  scenario(fault, async (page) => {
    begin(page);
    const greeting = page.live("notes", "greeting");
    const mine = page.live("notes", "mine");
    const hers = page.cluster.query("notes", "mine", []).catch((e: SyncshError) => e.detail);
    assert.equal(await page.cluster.query("notes", "greeting", []), "visitor: has 0");
    await eventually(() => greeting().value === "visitor: has 0");
    assert.equal(mine().value, "initial");

    page.token = () => sign("ann");
    page.respond = () => undefined;
    await eventually(() => greeting().value === "visitor:ann has 0" && mine().value !== "initial");
    assert.deepEqual(await hers, fault === "has expired" ? "the token has expired" : []);
  });
}

scenario("an open page's token expires while the provider is down", async (page) => {
  page.token = () => sign("ann", 5);
  const greeting = page.live("notes", "greeting");
  const mine = page.live("notes", "mine");
  await eventually(() => greeting().value === "visitor:ann has 0" && mine().value !== "initial");
  page.token = () => assert.fail("provider down");
  await eventually(() => greeting().value === "visitor: has 0");
  assert.deepEqual(mine().value, []);
});

scenario("a public query stays its visitor's through one failure of token()", async (page) => {
  let failures = 2; // as the query begins, and for its first request
  page.token = () => (failures-- > 0 ? assert.fail("provider down") : sign("ann"));
  assert.equal(await page.cluster.query("news", "article", []), "draft");
});

scenario("a proxy has no route for a while", async (page) => {
  await admin.create("routed", "news");
  const open = () => page.cluster.mirror("routed", "edition");
  const early = page.hook(open);
  await eventually(() => early().value === 1);
  await page.fail(404);
  const late = page.hook(open);
  await eventually(() => late().error?.code === "not_found");
  assert.equal(early().value, 1);
  await admin.call("routed", "publish", []);
  page.respond = () => undefined;
  await eventually(() => early().value === 2 && late().value === 2);
});

scenario("a page opens before its object exists", async (page) => {
  const hook = page.live("later", "article");
  await eventually(() => hook().error?.code === "not_found");
  await admin.create("later", "news");
  await eventually(() => hook().value === "draft");
});

console.log((await Promise.all(results)).join("").replaceAll("\n", " ") || "ok");
process.exit();
