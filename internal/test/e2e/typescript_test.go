//go:build unix

package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// writeTypeScript generates a TypeScript client for the cluster's objects, and compiles it together
// with the program testdata/clients/NAME.ts. It returns the directory with the compiled program,
// and the command that runs the program there.
func (c *cluster) writeTypeScript(name string) (dir string, command []string) {
	c.t.Helper()
	dir = c.t.TempDir()
	c.syncsh("generate", "ts", "-o", filepath.Join(dir, "syncsh.ts"), "-c", c.connect())
	copyFile(c.t, "testdata/clients/"+name+".ts", filepath.Join(dir, name+".ts"))
	return dir, c.compileClients(dir, name)[0]
}

// A TypeScript program checks the client's live queries, views, shared connection and helpers. Most
// of the checks log in as a user who may only call methods.
func TestTypeScriptLive(t *testing.T) {
	needClients(t)
	c := newCluster(t, 1)
	c.key = filepath.Join(c.dir, "cluster.key")
	c.syncsh("keygen", c.key)
	cert, private := filepath.Join(c.dir, "cert.pem"), filepath.Join(c.dir, "private.pem")
	writeCertificate(t, cert, private)
	c.nodes[0].Args = append(c.nodes[0].Args, "--key-file", c.key, "--cert", cert, "--cert-key", private)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "testdata/clients/notes.lua", "kv", "lock", "queue", "-c", c.connect())
	login := func(args ...string) string {
		return c.syncsh(append([]string{"user", "add", "-c", c.connect()}, args...)...)
	}
	dir, command := c.writeTypeScript("notes")
	p := c.startProgram(dir, command, "NODE_EXTRA_CA_CERTS="+cert, "ADMIN="+login("root", "admin"),
		"APP="+login("app", "call:notes.*,lock.*,queue.*", "as:shop:*"))
	if got := p.readLine(); got != "ok" {
		t.Errorf("it printed %q", got)
	}
}

// manyStreams is a web page that opens a mirror, a live query and a watch for each of twenty keys.
// It sets every key to 1, and posts the sum of the sixty values that it then sees to /result.
const manyStreams = `<script type="module">
import { Cluster, Kv } from "./syncsh.js";

async function run() {
  const cluster = new Cluster(location.origin, 60_000), kv = new Kv(cluster), keys = Array.from({ length: 20 }, (_, i) => "k" + i);
  const patient = { maxStaleness: null }, watches = keys.map((key) => cluster.watch("kv", "data", key));
  const mirrors = await Promise.all(keys.flatMap((key) => [cluster.mirror("kv", "data", key, patient), kv.live.get(key, null, patient)]));
  await Promise.all(watches.map((watch) => watch.next()));
  await Promise.all(keys.map((key) => kv.set(key, 1)));
  const values = [...mirrors.map((m) => m.value), ...(await Promise.all(watches.map(async (watch) => (await watch.next()).value.value)))];
  return values.reduce((sum, value) => sum + value);
}
fetch("/result", { method: "POST", body: await run().catch(String) });
</script>`

// Over HTTP/1.1, a browser opens at most six connections per host. The TypeScript client shares one
// connection among all mirrors, live queries and watches, so any number of them still leaves
// connections free for calls.
func TestBrowserSharesOneConnection(t *testing.T) {
	needClients(t)
	if _, err := exec.LookPath("chromium"); err != nil {
		t.Skip("no browser: apt-get install chromium")
	}
	c := newCluster(t, 1)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "kv", "-c", c.connect())
	dir := t.TempDir()
	c.syncsh("generate", "ts", "-o", filepath.Join(dir, "syncsh.ts"), "-c", c.connect())
	c.compileClients(dir, "syncsh")
	if err := os.WriteFile(filepath.Join(dir, "index.html"), []byte(manyStreams), 0o600); err != nil {
		t.Fatal(err)
	}

	result, routes := make(chan string, 1), http.NewServeMux()
	routes.Handle("/", http.FileServer(http.Dir(dir)))
	routes.Handle("/v1/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.nodes[0].addr}))
	routes.HandleFunc("/result", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		result <- string(text)
	})
	site := httptest.NewServer(routes)
	t.Cleanup(site.Close)
	openTerminal(t, dir, os.Environ(), "-c", `exec chromium --headless=new --no-sandbox --disable-gpu --disable-dev-shm-usage --no-first-run `+
		`--disable-background-networking --remote-debugging-port=0 --user-data-dir=profile `+site.URL)
	select {
	case got := <-result:
		if got != "60" {
			t.Errorf("the page reports %s, want the sum 60", got)
		}
	case <-time.After(patience):
		t.Fatal("the page reports nothing")
	}
}
