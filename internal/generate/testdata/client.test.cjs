// Jest runs this in a sandbox. The dispatcher of fetch is hidden there, and the errors of Node.js are no Errors.
const { setTimeout: sleep } = require("node:timers/promises");
const { Cluster, holdLock } = require("./client.cjs");

test("calls work over HTTPS", async () => {
  const cluster = new Cluster(undefined, 20_000);
  expect(await cluster.query("o", "m", [])).toBe("served");
  expect(await cluster.query("o", "m", [])).toBe("served");
});

test("work that a lost lock has aborted reports the loss", async () => {
  const cluster = { _call: async (_, [, method]) => (method === "acquire" ? [true, 1] : false) };
  const work = (lock) => sleep(60_000, undefined, { signal: lock.signal });
  await expect(holdLock(cluster, "lock", "door", work, { ttl: 0.3 })).rejects.toMatchObject({ code: "lock_lost" });
});
