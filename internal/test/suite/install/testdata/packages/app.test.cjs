// Jest runs this with its default configuration, which loads dependencies as CommonJS.
const { Counter, LocalNode, SyncshError } = require("syncsh");
const { requireVersion } = require("syncsh/support");

test("a call returns its result, or a SyncshError", async () => {
  requireVersion(0, 6);
  const cluster = await LocalNode.start("counter", { timeout: 300_000 });
  try {
    const counter = new Counter(cluster);
    expect(await counter.inc()).toBe(1);
    await expect(counter.add("x")).rejects.toBeInstanceOf(SyncshError);
  } finally {
    await cluster.close();
  }
}, 600_000);
