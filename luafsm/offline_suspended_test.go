package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A rehearsal applies the checks that its deploy would resume, but blames no call for data that was wrong before it.
func TestRehearsalUnderASuspendedSchema(t *testing.T) {
	marks := func(typ string) []command.Script {
		return []command.Script{{Name: "marks.lua", Source: fmt.Sprintf(`---@class Marks
---@field a %s
---@field b %[1]s
---@field list %s
local Marks = object("marks", {schema = "Marks"})
function Marks:init() self.a, self.b, self.list = 1, 1, {} end
function Marks.replicated:add(field, n) self[field] = self[field] + n end
function Marks.replicated:put(at) self.list[at] = 1 end`, typ, map[string]string{"any": "any", "integer": "integer[]"}[typ])}}
	}
	r := newRig(t)
	r.mustApply(command.AppendDeploy(nil, 0, 0, marks("any")))
	r.call("marks", "add", "a", 0.5)
	r.call("marks", "put", 5)
	r.mustApply(command.AppendSuspend(nil, nil, marks("integer")))

	var failsNow, differs bool
	err := r.m.Rehearse(marks("integer"), nil, func(_ uint64, _ []byte, tried *Outcome, was Outcome) {
		failsNow = succeeded(was.Result) && !succeeded(tried.Result)
		differs = tried.State != was.State
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		method string
		args   []any
		fails  bool
	}{
		{"add", []any{"b", 1}, false},
		{"add", []any{"a", 1}, false},
		{"put", []any{1}, false},
		{"add", []any{"b", 0.5}, true},
	} {
		r.call("marks", c.method, c.args...)
		if failsNow != c.fails || differs != c.fails {
			t.Errorf("%s%v: fails now: %v, other state: %v, want both %v", c.method, c.args, failsNow, differs, c.fails)
		}
	}
}
