package deploy

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// echoDeployer is a fake Deployer. Its Describe method reports the scripts in the field deployed,
// and its Deploy method only returns the names of the scripts that it is given.
type echoDeployer struct{ deployed []command.Script }

func (e echoDeployer) Describe(context.Context) (command.Description, error) {
	return command.Description{Scripts: e.deployed}, nil
}

func (echoDeployer) Deploy(_ context.Context, scripts []command.Script) ([]string, uint64, error) {
	return ScriptNames(scripts), 0, nil
}

// A project's own syncsh/text.lua is deployed with its script. Without that file nothing is missing.
func TestOwnTextModuleIsDeployed(t *testing.T) {
	dir := t.TempDir()
	script := command.Script{Name: "a.lua", Source: `local text = require("syncsh.text") object "a"`}
	if lines := KeptModules([]command.Script{script}); len(lines) > 0 {
		t.Errorf("got the report %q for the built-in module, want none", lines)
	}
	if err := os.Mkdir(filepath.Join(dir, "syncsh"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "syncsh", "text.lua"), []byte("return {}"), 0o644); err != nil {
		t.Fatal(err)
	}
	found, err := WithModules(nil, script, dir)
	if got := strings.Join(ScriptNames(found), " "); err != nil || got != "syncsh.text.lua" {
		t.Errorf("got the modules %q (%v), want syncsh.text.lua", got, err)
	}
}

// The file named syncsh next to a script may be the binary.
func TestBuiltInModulesBesideTheBinary(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "syncsh"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	script := command.Script{Name: "a.lua", Source: `local text, cron = require("syncsh.text"), require("syncsh.cron") object "a"`}
	found, err := WithModules(nil, script, dir)
	if got := strings.Join(ScriptNames(found), " "); err != nil || got != "syncsh.cron.lua" {
		t.Errorf("got the modules %q (%v), want syncsh.cron.lua", got, err)
	}
}

func TestRunAddsOnlyMissingLibraryModules(t *testing.T) {
	const requires = `local cron = require("syncsh.cron")`
	older := []command.Script{{Name: "syncsh.cron.lua", Source: "return {}"}}
	for _, c := range []struct {
		line     string
		deployed []command.Script
		want     string
	}{
		{requires, nil, "a.lua b.lua syncsh.cron.lua"},
		{requires, older, "a.lua b.lua"},
		{"-- " + requires, nil, "a.lua b.lua"},
	} {
		given := []command.Script{{Name: "a.lua", Source: c.line + "\nobject 'a'"}, {Name: "b.lua", Source: c.line + "\nobject 'b'"}}
		sent, err := Run(t.Context(), echoDeployer{c.deployed}, given)
		if got := strings.Join(sent, " "); err != nil || got != c.want {
			t.Errorf("%s with %v deployed: sent %s (%v), want %s", c.line, ScriptNames(c.deployed), got, err, c.want)
		}
	}
}
