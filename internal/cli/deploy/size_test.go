package deploy

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// An oversized file fails the deploy of its directory if it would be a part of it, and only then.
func TestOversizedFileInDirectory(t *testing.T) {
	padding := strings.Repeat("x = 1\n", command.ScriptBytesMax/6+1)
	for name, c := range map[string]struct {
		file, source string
		refused      bool
	}{
		"a script":                {"big.lua", "local B = object 'big'\n" + padding, true},
		"a definition at the end": {"big.lua", padding + "object('big', {version = 2})", true},
		"a required module":       {"prices.lua", padding + "return {}", true},
		"deployed instances":      {"tenants.lua", padding + "object('acme', 'shop')", true},
		"an unused module":        {"data.lua", padding + "return {}", false},
		"a client script":         {"seed.lua", "object('demo', 'shop')\n" + padding, false},
		"a spec":                  {"shop_spec.lua", "test('x', function() end)\n" + padding, false},
	} {
		dir := t.TempDir()
		cluster := shelltest.New()
		writeFiles(t, dir, map[string]string{"shop.lua": "require 'prices' object 'shop'", "prices.lua": "return {}", "tenants.lua": "object('acme', 'shop')"})
		if _, err := deployPaths(t.Context(), cluster, []string{dir, filepath.Join(dir, "tenants.lua")}); err != nil {
			t.Fatal(err)
		}
		writeFiles(t, dir, map[string]string{c.file: c.source})
		_, err := deployPaths(t.Context(), cluster, []string{dir})
		tooLarge, refused := errors.AsType[*TooLargeError](err)
		if refused != c.refused || (refused && tooLarge.File != c.file) || (!refused && err != nil) {
			t.Errorf("%s: got %v, want a refusal for its size: %v", name, err, c.refused)
		}
	}
}

func TestLargestScriptIsRead(t *testing.T) {
	dir := t.TempDir()
	const code = "object 'big' --"
	writeFiles(t, dir, map[string]string{"big.lua": code + strings.Repeat(" ", command.ScriptBytesMax-len(code))})
	project, err := ReadProject([]string{dir})
	if err != nil {
		t.Fatal(err)
	}
	if _, rejected := tryAlone(project.Scripts, raisedLimits); len(rejected) > 0 {
		t.Errorf("got %v, want the highest setting to accept the script", rejected)
	}
}
