package generate

import (
	"net/http"
	"os/exec"
	"testing"
)

// nextStandIn does what Next.js does for a page, which it knows by the async context. A static page's
// responses are cached. A prerender's requests are never sent, and it may not read the time.
const nextStandIn = `
const { AsyncLocalStorage } = await import("node:async_hooks");
const page = new AsyncLocalStorage(), { fetch } = globalThis, { now } = Date;
globalThis.fetch = async (url, options) => {
  if (page.getStore() === "prerender") throw new Error("the prerender is over");
  return page.getStore() === "static" ? Response.json({ values: ["cached"] }) : fetch(url, options);
};
Date.now = () => {
  if (page.getStore() === "prerender") console.log("a prerender has read the time");
  return now();
};
`

// nextPages loads the client during a prerender, whose query then shares a batch with a request's.
const nextPages = `
const lazy = await page.run("prerender", async () => new (await import("./syncsh.js?lazy")).Cluster(undefined, 20_000));
const read = () => lazy.query("o", "m", []).catch((e) => e.message);
console.log(...await Promise.all([page.run("prerender", read), page.run("request", read)]), await page.run("static", read));
`

// Under Next.js, no page can suspend or cache the client's requests. Elsewhere they keep their
// caller's context, which tracing needs.
func TestTypeScriptUnderNext(t *testing.T) {
	dir := writeRuntimes(t)
	const inRequest = `console.log(await page.run("request", () => cluster.query("o", "m", [])))`
	for _, c := range []struct{ name, runtime, program, want string }{
		{"the command next", "nodejs", nextPages, "1 2 3"},
		{"a standalone server", "", "globalThis.fetch._nextOriginalFetch = null;" + nextPages, "1 2 3"},
		{"a runtime without ports", "edge", "globalThis.MessageChannel = undefined;" + inRequest, "1"},
		{"another framework", "", `console.log(await page.run("static", () => cluster.query("o", "m", [])))`, "cached"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			_, connect := startMockNodes(t, func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/v1/calls" {
					c.executeBatch(w, r, func(string) bool { return true })
				}
			})
			// tsHead has made Node.js load its own fetch, which reads the time.
			program := nextStandIn + c.program
			if out := runClient(t, dir, "node", program, "SYNCSH_CONNECT="+connect, "NEXT_RUNTIME="+c.runtime); out != c.want {
				t.Errorf("it prints\n%s\nwant\n%s", out, c.want)
			}
		})
	}
}

// A Python that lacks the name CLOCK_BOOTTIME still reads that clock.
func TestPythonWithoutClockBoottime(t *testing.T) {
	const program = `
import sys, time
number = vars(time).pop("CLOCK_BOOTTIME", 7)
import syncsh
assert sys.platform != "linux" or syncsh._now.args == (number,), syncsh._now
assert syncsh._now() > 0
`
	cmd := exec.CommandContext(t.Context(), "python3", "-B", "-c", program)
	cmd.Dir = writeRuntimes(t)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
