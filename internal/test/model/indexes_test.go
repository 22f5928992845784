package model

import (
	_ "embed"
	"fmt"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

//go:embed testdata/items.lua
var itemsSource string

// These are the variants in testdata/items.lua that need care.
const (
	uniqueCodes = 2
	slowIndex   = 3
)

// addBallast gives "accounts" rows that are small, but each take a step of the slow index's build.
const addBallast = `accounts.ballast = {}
for id = 1, 2 do
  accounts.ballast[id] = {text = ("\0"):rep(2500), list = {}}
  for i = 1, 40 do accounts.ballast[id].list[i] = i end
end`

// deploySlowIndex prepares, starts or repeats a deploy that has to wait for its indexes.
func (g *generator) deploySlowIndex() []byte {
	if g.m.Version() < command.IndexesMachineVersion {
		return command.AppendTick(nil)
	}
	if valueAt(decode(g.steps[len(g.steps)-1].objects["accounts"].Values), 1.0, "ballast") == nil {
		return command.AppendExec(nil, addBallast, must(client.EncodeArgs()))
	}
	return deploy(config{name: "accounts", version: max(versionsOf(g.m)["accounts"], 1), indexes: slowIndex}.script())
}

// checkIndexes has each available object compare its indexes with a scan, after every entry.
func checkIndexes(r *run) error {
	m := newMachine()
	for _, e := range r.entries {
		apply(m, e.Entry, nil)
		for _, name := range objects {
			switch got := query(m, command.AppendQuery(nil, name, "audit", nil)); got.Code {
			case command.CodeOK, command.CodeNotFound, command.CodeOverloaded:
			default:
				return fmt.Errorf("index %d: %s: %s", e.Index, name, got.Message)
			}
		}
	}
	return nil
}
