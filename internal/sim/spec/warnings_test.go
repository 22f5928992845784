package spec

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLintAndRestartWarnings(t *testing.T) {
	dir := t.TempDir()
	for name, source := range map[string]string{
		"vault.lua": "local V = object 'vault'\n---@private\nfunction V.replicated:wipe() end",
		"vault_spec.lua": `test("running", function(t) t:restart(t:leader()) end)
test("killed", function(t) local n = t:leader() t:kill(n) t:restart(n) end)`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r, text := defaultConfig(2).run(t, load(t, dir))
	for _, want := range []string{"vault.lua:2:4: @private has no effect", "vault_spec.lua:1: t:restart has no effect"} {
		if strings.Count(text, want) != 1 {
			t.Errorf("want %q once in\n%s", want, text)
		}
	}
	if !r.Passed || len(r.Tests[1].Warnings) > 0 {
		t.Error(text)
	}
}
