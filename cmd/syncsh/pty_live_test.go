package main

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
)

// A migration halts while `syncsh watch` and a watch in the REPL follow a query of the migrating
// object. Both must print why the query can't run. A deploy then repairs the migration, and both
// must print the new result.
func TestWatchedQueryNamesTheMigration(t *testing.T) {
	n := startInProcessNodes(t, 1, func(*node.Config) {})[0]
	cl := dialNode(t, n)
	deploy := func(version int, halts bool) {
		t.Helper()
		source := fmt.Sprintf(`local S = object("inv", {version = %d, stepwise = true})
function S.query:label() return "edition %[1]d" end
function S:migrate(_, cursor) assert(not (cursor and %v)) return not cursor or nil end`, version, halts)
		if _, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "inv.lua", Source: source}}); err != nil {
			t.Fatal(err)
		}
	}
	deploy(1, false)
	command, _ := startREPL(t, "watch", "-c", n.Addr(), "inv:label()")
	repl, _ := startREPL(t, "repl", "-c", n.Addr())
	repl.awaitText("> ")
	repl.typeKeys("h = watch('inv:label()', print)\r")
	awaitBoth := func(text string) {
		t.Helper()
		command.awaitText(text)
		repl.awaitText(text)
	}
	awaitBoth("edition 1")
	deploy(2, true)
	awaitBoth("inv is unavailable until its migration to version 2 has finished")
	deploy(2, false)
	awaitBoth("edition 2")
}
