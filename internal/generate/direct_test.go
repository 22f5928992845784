package generate

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Node.js sends calls through the dispatcher beneath its fetch. Whatever a program has set up for fetch must still
// apply, and responses must mean the same.
func TestNodeDispatcher(t *testing.T) {
	dir := writeRuntimes(t)
	const result = "{\"values\":[%q]}\n"
	hungUp := make(chan struct{})
	hangUp := sync.OnceFunc(func() { close(hungUp) })
	var redirects atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch line := string(body); {
		case r.Header.Get("Accept") == "": // as at some firewalls
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/moved":
			fmt.Fprintf(w, result, fmt.Sprint("followed ", line, redirects.Swap(0)))
		case strings.Contains(line, "compressed") && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip"):
			w.Header().Set("Content-Encoding", "gzip")
			compressed := gzip.NewWriter(w)
			defer compressed.Close()
			if line == `["o","compressed refusal"]` {
				w.WriteHeader(http.StatusForbidden)
				io.WriteString(compressed, refusal("denied", 403, "false"))
				return
			}
			fmt.Fprintf(compressed, result, strings.Repeat("é", 100_000))
		case line == `["o","redirected"]`:
			redirects.Add(1)
			http.Redirect(w, r, "/moved", http.StatusTemporaryRedirect)
		case line == `["o","split"]`: // in the middle of a character
			text := fmt.Sprintf(result, "é")
			io.WriteString(w, text[:13])
			w.(http.Flusher).Flush()
			io.WriteString(w, text[13:])
		case line == `["o","refused"]`:
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, refusal("denied", 403, "false"))
		case line == `["o","silent"]`:
			w.(http.Flusher).Flush()
			<-r.Context().Done()
			hangUp()
		case line == `["o","hungUp"]`:
			<-hungUp
			fmt.Fprintf(w, result, "hung up")
		case r.Header.Get("Sec-Fetch-Mode") != "":
			fmt.Fprintf(w, result, "fetch")
		default:
			fmt.Fprintf(w, result, "direct "+r.UserAgent()+" "+r.Header.Get("Content-Type"))
		}
	}))
	t.Cleanup(node.Close)
	t.Cleanup(hangUp)
	const direct = "direct node text/plain;charset=UTF-8"
	for _, c := range []struct{ name, program, want string }{
		{"a call bypasses fetch", `console.log(await ask("m"))`, direct},
		{"a replaced fetch gets the calls until it is restored", `
const original = fetch;
await ask("m");
globalThis.fetch = (...args) => original(...args);
console.log(await ask("m"));
globalThis.fetch = new Proxy(original, {});
console.log(await ask("m"));
globalThis.fetch = original;
console.log(await ask("m"))`, "fetch\nfetch\n" + direct},
		{"a program's dispatcher gets the calls", `
const symbol = Symbol.for("undici.globalDispatcher.2"), agent = globalThis[symbol];
await ask("m");
globalThis[symbol] = { dispatch: (request, handler) => (console.log(request.body), agent.dispatch(request, handler)) };
console.log(await ask("m"))`, `["o","m"]` + "\n" + direct},
		{"unusual responses", `
console.log(await ask("split"), await ask("refused").catch((e) => e.code))`, "é denied"},
		{"only the first redirect costs an extra request", `
console.log(await ask("redirected"), await ask("redirected"))`, `followed ["o","redirected"]2 followed ["o","redirected"]1`},
		{"a proxy may compress responses", `
console.log((await ask("compressed")).length, await ask("compressed refusal").catch((e) => e.code))`, "100000 denied"},
		{"a call that times out hangs up", `
console.log(await new Cluster(undefined, 1500).query("o", "silent", []).catch((e) => e.code), await ask("hungUp"))`,
			"timeout hung up"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			program := `const ask = (method) => cluster.query("o", method, []);` + c.program
			if got := runClient(t, dir, "node", program, "SYNCSH_CONNECT="+node.Listener.Addr().String()); got != c.want {
				t.Errorf("it prints\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}
