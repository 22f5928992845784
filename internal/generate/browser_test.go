package generate

import "testing"

// pageStandIn makes Node.js look like a browser's page, if a program calls bePage. Its requests are never
// answered, and nextRequest resolves to the options of one.
const pageStandIn = `
const setNavigator = (value) => Object.defineProperty(globalThis, "navigator", { value });
const events = new EventTarget();
function bePage() {
  setNavigator({ product: "Gecko" });
  Object.assign(globalThis, { onpagehide: null, document: { hidden: false }, addEventListener: events.addEventListener.bind(events) });
}
function fire(name) {
  document.hidden = name === "pagehide";
  events.dispatchEvent(new Event(name));
}
let onRequest;
const nextRequest = () => new Promise((resolve) => (onRequest = resolve));
globalThis.fetch = (url, options) => new Promise((_, reject) => {
  onRequest(options);
  options.signal.throwIfAborted();
  options.signal.addEventListener("abort", () => reject(options.signal.reason));
});
let clock = 0;
performance.now = () => clock;
function subscribe() {
  const request = nextRequest();
  cluster.live("o", "m").catch((e) => { console.log(e.message); process.exit(); });
  return request;
}
`

// Only in a browser does a stream bypass the cache. Older Cloudflare Workers reject that option, Next.js
// interprets it, and React Native adds a parameter to the URL for it.
func TestTypeScriptCacheOption(t *testing.T) {
	dir := writeRuntimes(t)
	for _, c := range []struct{ name, setup, want string }{
		{"a page", `bePage()`, "no-store"},
		{"a Web Worker without locks", `setNavigator({ product: "Gecko" }); globalThis.DedicatedWorkerGlobalScope = Object`, "no-store"},
		{"global-jsdom, which has no global events", `bePage(); delete globalThis.addEventListener`, "no-store"},
		{"Node.js", ``, "absent"},
		{"a Cloudflare Worker", `setNavigator({ userAgent: "Cloudflare-Workers" }); globalThis.WorkerGlobalScope = Object`, "absent"},
		{"React Native", `setNavigator({ product: "ReactNative" })`, "absent"},
		{"Next.js", `process.env.NEXT_RUNTIME = "nodejs"`, "absent"},
		{"Next.js with an emulated DOM", `bePage(); process.env.NEXT_RUNTIME = "nodejs"`, "absent"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			program := pageStandIn + c.setup + `; const options = await subscribe(); console.log("cache" in options ? options.cache : "absent")`
			if got := runClient(t, dir, "node", program); got != c.want {
				t.Errorf("the option is %s, want %s", got, c.want)
			}
		})
	}
}

// A page that was left holds no stream, but its calls continue. After Back, a stream that had yet to begin
// gets its whole timeout again.
func TestTypeScriptInAPageThatWasLeft(t *testing.T) {
	const program = pageStandIn + `
bePage();
const { setTimeout } = globalThis;
globalThis.setTimeout = (run, ms) => setTimeout(run, ms > 250 ? 1e9 : ms); // a request can't time out while the clock stands still
const sent = nextRequest();
cluster.call("o", "m", []).catch(() => {});
const call = await sent;
const stream = await subscribe();
fire("pagehide");
console.log("call", call.signal.aborted, "stream", stream.signal.aborted);
if (!stream.signal.aborted) process.exit();
console.log("retry", (await nextRequest()).signal.aborted);
clock += 60_000;
fire("pageshow");
console.log("after Back", (await nextRequest()).signal.aborted);
`
	const want = "call false stream true\nretry true\nafter Back false"
	if got := runClient(t, writeRuntimes(t), "node", program); got != want {
		t.Errorf("which requests are aborted:\n%s\nwant\n%s", got, want)
	}
}
