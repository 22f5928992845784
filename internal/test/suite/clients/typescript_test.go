//go:build unix

package clients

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

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A TypeScript program checks the client's live queries, views, shared connection and helpers. Most
// of the checks log in as a user who may only call methods.
func TestTypeScriptLive(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1)
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	cert, private := filepath.Join(c.Dir, "cert.pem"), filepath.Join(c.Dir, "private.pem")
	nodetest.WriteCertificate(t, cert, private)
	c.Nodes[0].Args = append(c.Nodes[0].Args, "--key-file", c.Key, "--cert", cert, "--cert-key", private)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/clients/notes.lua", "kv", "lock", "queue", "-c", c.Connect())
	login := func(args ...string) string {
		return c.Syncsh(append([]string{"user", "add", "-c", c.Connect()}, args...)...)
	}
	dir, command := clienttest.WriteTypeScript(c, "notes")
	p := clienttest.StartProgram(c, dir, command, "NODE_EXTRA_CA_CERTS="+cert, "ADMIN="+login("root", "admin"),
		"APP="+login("app", "call:notes.*,lock.*,queue.*", "as:shop:*"))
	if got := p.ReadLine(); got != "ok" {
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
	clienttest.Require(t)
	if _, err := exec.LookPath("chromium"); err != nil {
		t.Skip("no browser: apt-get install chromium")
	}
	c := nodetest.NewCluster(t, 1)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "kv", "-c", c.Connect())
	dir := t.TempDir()
	c.Syncsh("generate", "ts", "-o", filepath.Join(dir, "syncsh.ts"), "-c", c.Connect())
	clienttest.CompileClients(c, dir, "syncsh")
	if err := os.WriteFile(filepath.Join(dir, "index.html"), []byte(manyStreams), 0o600); err != nil {
		t.Fatal(err)
	}

	result, routes := make(chan string, 1), http.NewServeMux()
	routes.Handle("/", http.FileServer(http.Dir(dir)))
	routes.Handle("/v1/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.Nodes[0].Addr}))
	routes.HandleFunc("/result", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		result <- string(text)
	})
	site := httptest.NewServer(routes)
	t.Cleanup(site.Close)
	pagetest.OpenTerminal(t, dir, os.Environ(), "-c", `exec chromium --headless=new --no-sandbox --disable-gpu --disable-dev-shm-usage --no-first-run `+
		`--disable-background-networking --remote-debugging-port=0 --user-data-dir=profile `+site.URL)
	select {
	case got := <-result:
		if got != "60" {
			t.Errorf("the page reports %s, want the sum 60", got)
		}
	case <-time.After(wiretest.Patience):
		t.Fatal("the page reports nothing")
	}
}
