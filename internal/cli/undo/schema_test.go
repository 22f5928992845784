package undo

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// typedTill has rows whose price has the given type.
func typedTill(price string) string {
	return fmt.Sprintf(`---@alias Till {rows: table<string, {price: %s}>}
local Till = object("till", {schema = "Till"})
function Till:init() self.rows = {} end
function Till.replicated:put(id, price) self.rows[id] = {price = price} end`, price)
}

func TestUndoWithSchemas(t *testing.T) {
	runStories(t, []story{
		{"a class that was tightened later blocks only until it is loosened", func(s *scene) {
			s.deploy("till.lua", typedTill("number"))
			s.call("till:put", "a", 0.5)
			wipe := s.exec("till.rows = {}")
			s.deploy("till.lua", typedTill("integer"))
			s.failingCall("till:put", "b", 1.5)
			dry := s.options(wipe)
			dry.DryRun = true
			s.expectRefusal(dry, "would not match its schema: till.rows.a.price: expected integer, got number 0.5; deploy a class that allows")
			s.deploy("till.lua", typedTill("number"))
			s.mustUndo(s.options(wipe))
			s.expect("till.rows.a.price", "0.5")
			s.expect("till.rows.b == nil", "true")
		}},
		{"calls during a suspension are not checked in the replay either", func(s *scene) {
			s.deploy("till.lua", typedTill("number"))
			bad := s.call("till:put", "a", 7)
			rollback := command.AppendSuspend(nil, nil, []command.Script{{Name: "till.lua", Source: typedTill("integer")}})
			_, err := s.client.Exec(s.t.Context(), wire.OpDeploy, client.Linearizable, rollback)
			s.must(err)
			s.call("till:put", "b", 1.5)
			s.mustUndo(s.options(bad))
			s.expect("till.rows.a == nil", "true")
			s.expect("till.rows.b.price", "1.5")
		}},
	})
}
