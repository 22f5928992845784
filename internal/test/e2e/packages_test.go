//go:build unix

package e2e

import (
	"bytes"
	"compress/gzip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/packaging"
)

// linkPackages lets programs in dir import the Python and npm packages of this checkout, and the
// npm packages that .ci/run installs. Without those, it provides only the Python package.
func linkPackages(t *testing.T, dir string) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	version := regexp.MustCompile(`\d+\.\d+\.\d+`).FindString(outputIn(t, ".", binary, "version"))
	python, err := packaging.Python(version)
	check(err)
	check(python.Write(dir))

	tools, err := filepath.Abs(nodeModulesDir)
	check(err)
	if !exists(filepath.Join(tools, tscPath)) {
		return
	}
	npm, err := packaging.NPM(version)
	check(err)
	project := filepath.Join(dir, "node_modules/syncsh")
	check(npm.Write(project))
	entries, err := os.ReadDir(tools)
	check(err)
	for _, e := range entries {
		check(os.Symlink(filepath.Join(tools, e.Name()), filepath.Join(dir, "node_modules", e.Name())))
	}
	outputIn(t, project, filepath.Join(tools, tscPath))
}

// outputIn runs a command in dir, with the binary under test on its PATH, and returns all its output.
func outputIn(t *testing.T, dir string, command ...string) string {
	t.Helper()
	out, err := tryIn(dir, command...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
	return out
}

func tryIn(dir string, command ...string) (string, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// writePackagePrograms copies the programs that use the packages to dir, and generates their classes.
func writePackagePrograms(t *testing.T, dir string) {
	t.Helper()
	if err := os.CopyFS(dir, os.DirFS("testdata/packages")); err != nil {
		t.Fatal(err)
	}
	for _, language := range []string{"py", "ts"} {
		outputIn(t, dir, binary, "generate", language, "--runtime", "import", "seats.lua", "lock", "-o", "objects."+language)
	}
}

// Programs use the packages together with generated classes. Those classes refuse an older package.
func TestPackages(t *testing.T) {
	needClients(t)
	c := newCluster(t, 0)
	linkPackages(t, c.dir)
	writePackagePrograms(t, c.dir)
	commands := c.compileClients(c.dir, "app")
	for _, command := range commands {
		if out := outputIn(t, c.dir, command...); out != "ok" {
			t.Errorf("%s printed %q", command, out)
		}
	}
	t.Run("bundle", func(t *testing.T) { checkPageBundle(t, c.dir) })

	for _, file := range []string{"syncsh/_runtime/public.py", "node_modules/syncsh/lib/version.js"} {
		text, err := os.ReadFile(filepath.Join(c.dir, file))
		if err == nil {
			err = os.WriteFile(filepath.Join(c.dir, file), regexp.MustCompile(`"\d+\.\d+\.\d+"`).ReplaceAll(text, []byte(`"0.4.9"`)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range commands {
		if out, err := tryIn(c.dir, command...); err == nil || !strings.Contains(out, "requires the package syncsh") {
			t.Errorf("with an older package, %s printed %q", command, out)
		}
	}
}

// checkPageBundle bundles a page for browsers. It must contain nothing that the page doesn't use.
func checkPageBundle(t *testing.T, dir string) {
	esbuild, err := filepath.Abs(filepath.Join(nodeModulesDir, ".bin/esbuild"))
	if err != nil || !exists(esbuild) {
		t.Skip("needs 'npm ci --prefix .ci': no esbuild")
	}
	bundle := outputIn(t, dir, esbuild, "page.ts", "--bundle", "--minify", "--format=esm")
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
