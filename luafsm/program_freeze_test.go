package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

var idsModule = command.Script{Name: "ids.lua", Source: `local ids, serial = {}, 0
function ids.next() serial = serial + 1 return serial end
function ids.later() return function() serial = 7 end end
function ids.serial() return serial end
ids.first = ids.next()
return ids`}

// deployDesk deploys a script that can call any function of idsModule, followed by more code.
func (r *rig) deployDesk(more string) command.Result {
	desk := command.Script{Name: "desk.lua", Source: `local ids, Desk = require "ids", object "desk"
function Desk.replicated:run(name) return ids[name]() end
function Desk.query:read(name) return ids[name]() end
function Desk.replicated:catch(name) return (pcall(ids[name])), ids.serial() end
` + more}
	return r.apply(command.AppendDeploy(nil, 0, 0, []command.Script{desk, idsModule}))[0]
}

// A module may have a function that assigns to one of its variables. The function works while the module loads, and
// fails in every call afterwards.
func TestModulesVariableNeverChanges(t *testing.T) {
	const reason = "changes serial, a variable that would live on between calls; keep data in self"
	r := newRig(t)
	if res := r.deployDesk(""); res.Code != command.CodeOK {
		t.Fatal(show(res))
	}
	for range 2 {
		r.expectPart("a call", show(r.call("desk", "run", "next")), "the function at ids.lua:2 "+reason)
		r.expectPart("a call that would make a closure", show(r.call("desk", "run", "later")), "the function at ids.lua:3 "+reason)
		r.expectPart("a query", show(r.query(command.AppendQuery(nil, "desk", "read", args("next")))), reason)
		r.expect("a caught call, and the variable", show(r.call("desk", "catch", "next")), "false 1")
		r.m = restored(t, r.m)
	}
	for _, use := range []string{
		"Desk.replicated.next = ids.next",
		"local next_id = ids.next function Desk.replicated:id() return next_id() end",
		"local serial = 0 function Desk.replicated:id() serial = serial + 1 end",
	} {
		r.expectPart(use, show(r.deployDesk(use)), ":1: the function "+reason)
	}
}
