//go:build unix

package install

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// writePackagePrograms copies the programs that use the packages to dir, and generates their classes.
func writePackagePrograms(t *testing.T, dir string) {
	t.Helper()
	if err := os.CopyFS(dir, os.DirFS("testdata/packages")); err != nil {
		t.Fatal(err)
	}
	for _, language := range []string{"py", "ts"} {
		nodetest.OutputIn(t, dir, nodetest.Binary, "generate", language, "--runtime", "import", "seats.lua", "lock", "-o", "objects."+language)
	}
}

// Programs use the packages together with generated classes. Those classes refuse an older package.
func TestPackages(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 0)
	clienttest.LinkPackages(t, c.Dir)
	writePackagePrograms(t, c.Dir)
	commands := clienttest.CompileClients(c, c.Dir, "app")
	for _, command := range commands {
		if out := nodetest.OutputIn(t, c.Dir, command...); out != "ok" {
			t.Errorf("%s printed %q", command, out)
		}
	}
	t.Run("bundle", func(t *testing.T) { checkPageBundle(t, c.Dir) })

	for _, file := range []string{"syncsh/_runtime/public.py", "node_modules/syncsh/lib/version.js"} {
		text, err := os.ReadFile(filepath.Join(c.Dir, file))
		if err == nil {
			err = os.WriteFile(filepath.Join(c.Dir, file), regexp.MustCompile(`"\d+\.\d+\.\d+"`).ReplaceAll(text, []byte(`"0.4.9"`)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range commands {
		if out, err := nodetest.TryIn(c.Dir, command...); err == nil || !strings.Contains(out, "requires the package syncsh") {
			t.Errorf("with an older package, %s printed %q", command, out)
		}
	}
}

// checkPageBundle bundles a page for browsers. It must contain nothing that the page doesn't use.
func checkPageBundle(t *testing.T, dir string) {
	esbuild, err := filepath.Abs(filepath.Join(clienttest.NodeModulesDir, ".bin/esbuild"))
	if err != nil || !nodetest.Exists(esbuild) {
		t.Skip("needs 'npm ci --prefix .ci': no esbuild")
	}
	bundle := nodetest.OutputIn(t, dir, esbuild, "page.ts", "--bundle", "--minify", "--format=esm")
	for part, text := range map[string]string{"LocalNode": "child_process", "the class Lock": "try_acquire", "the queue's helper": `"reserve"`} {
		if strings.Contains(bundle, text) {
			t.Errorf("the bundle contains %s", part)
		}
	}
	if !strings.Contains(bundle, "live/") {
		t.Error("the bundle lacks the runtime")
	}
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	w.Write([]byte(bundle))
	w.Close()
	t.Logf("a page with one live query has %d bytes, %d with gzip", len(bundle), compressed.Len())
}
