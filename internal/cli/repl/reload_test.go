package repl

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// A file that requires syncsh.cron is read with the built-in module, whose rules may be older than the cluster's.
func TestReloadKeepsUpdatedZones(t *testing.T) {
	c, cluster, _ := newTestConsole(t)
	builtIn, _ := scripts.Module(scripts.Cron)
	updated := builtIn
	updated.Source = strings.Replace(builtIn.Source, "genzones from release 20", "genzones from release 29", 1)
	if updated == builtIn {
		t.Fatal("the module does not name its release")
	}
	if _, _, err := cluster.Deploy(t.Context(), []command.Script{updated}); err != nil {
		t.Fatal(err)
	}

	clock := command.Script{Name: "clock.lua", Source: `local cron = require("syncsh.cron") object "clock"`}
	r := &reloader{console: c}
	if err := r.reload(t.Context(), []command.Script{clock, builtIn}, nil); err != nil {
		t.Fatal(err)
	}
	deployed := cluster.Description().Scripts
	if !slices.Contains(deployed, clock) {
		t.Error("the file was not deployed")
	}
	if !slices.Contains(deployed, updated) {
		t.Error("the reload replaced the cluster's time zone rules")
	}
}
