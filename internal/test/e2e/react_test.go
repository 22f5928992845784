package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/chromium"
)

// The hooks have the types of generated classes, connect to nothing on a server, hydrate in
// StrictMode, and subscribe anew only when an argument changes by value.
func TestReactHooks(t *testing.T) {
	needClients(t)
	chromium.Find(t)
	c := newCluster(t, 1)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "kv", "counter", "-c", c.connect())
	dir := t.TempDir()
	linkPackages(t, dir)
	for _, file := range []string{"hooks.tsx", "package.json"} {
		copyFile(t, "testdata/react/"+file, filepath.Join(dir, file))
	}
	outputIn(t, dir, filepath.Join(dir, "node_modules", tscPath), "--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", "--jsx", "react-jsx", "hooks.tsx")
	outputIn(t, dir, filepath.Join(dir, "node_modules/.bin/esbuild"), "hooks.js", "--bundle", "--outfile=bundle.js") // with React's development build

	routes := http.NewServeMux()
	routes.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `<!doctype html><body><script src="bundle.js"></script>`)
	})
	routes.Handle("/bundle.js", http.FileServer(http.Dir(dir)))
	routes.Handle("/v1/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.nodes[0].addr}))
	site := httptest.NewServer(routes)
	t.Cleanup(site.Close)

	browser := chromium.Start(t)
	tab := browser.NewTab(browser.NewProfile())
	tab.Must("Page.navigate", map[string]any{"url": site.URL}, nil)
	(&visitor{t: t, name: "the page", tabs: []*chromium.Tab{tab}}).await(0, `window.result ?? document.body.innerText`, "ok")
}
