package deploy

import (
	"context"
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
