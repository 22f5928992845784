package clients

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// The hooks have the types of generated classes, connect to nothing on a server, hydrate in
// StrictMode, and subscribe anew only when an argument changes by value.
func TestReactHooks(t *testing.T) {
	clienttest.Require(t)
	chromium.Find(t)
	c := nodetest.NewCluster(t, 1)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "kv", "counter", "-c", c.Connect())
	dir := t.TempDir()
	clienttest.LinkPackages(t, dir)
	for _, file := range []string{"hooks.tsx", "package.json"} {
		nodetest.CopyFile(t, "testdata/react/"+file, filepath.Join(dir, file))
	}
	nodetest.OutputIn(t, dir, filepath.Join(dir, "node_modules", clienttest.TSCPath), "--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", "--jsx", "react-jsx", "hooks.tsx")
	nodetest.OutputIn(t, dir, filepath.Join(dir, "node_modules/.bin/esbuild"), "hooks.js", "--bundle", "--outfile=bundle.js") // with React's development build

	routes := http.NewServeMux()
	routes.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `<!doctype html><body><script src="bundle.js"></script>`)
	})
	routes.Handle("/bundle.js", http.FileServer(http.Dir(dir)))
	routes.Handle("/v1/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.Nodes[0].Addr}))
	site := httptest.NewServer(routes)
	t.Cleanup(site.Close)

	browser := chromium.Start(t)
	tab := browser.NewTab(browser.NewProfile())
	tab.Must("Page.navigate", map[string]any{"url": site.URL}, nil)
	(&clienttest.Visitor{T: t, Name: "the page", Tabs: []*chromium.Tab{tab}}).Await(0, `window.result ?? document.body.innerText`, "ok")
}
