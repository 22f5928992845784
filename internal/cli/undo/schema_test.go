package undo

import (
	"fmt"
	"strings"
	"testing"
	"time"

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
		{"a stepwise migration that its schema has halted is crossed", func(s *scene) {
			migrating := func(price string) string {
				return strings.Replace(typedTill(price), "{schema", "{version = 2, stepwise = true, schema", 1) + `
function Till:migrate(from, step) if (step or 0) < 3 then return (step or 0) + 1 end end`
			}
			s.deploy("till.lua", typedTill("number"))
			s.call("till:put", "a", 0.5)
			bad := s.call("bank:add", "ann", 5)
			s.deploy("till.lua", migrating("integer"))
			time.Sleep(time.Second)
			s.failingCall("till:put", "b", 1)
			s.deploy("till.lua", migrating("number"))
			s.call("till:put", "b", 1)
			s.mustUndo(s.options(bad))
			s.expect("{bank.cents.ann, till.rows.a.price, till.rows.b.price}", "[1000,0.5,1]")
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
