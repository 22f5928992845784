package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const ownerLibrary = `local L = object "lib"
function L.replicated:ring() end
local function mark(self) emit("e") after(1, "ring") end
local function relay(self, n) if n == 0 then return mark(self) end return relay(self, n - 1) end
local function run(f) return f() end
function L.replicated:direct() mark(self) end
function L.replicated:tail() return mark(self) end
function L.replicated:far() return relay(self, 3000) end
function L.replicated:beneath() return (function() relay(self, 2) end)() end
function L.replicated:caught() return pcall(relay, self, 2) end
function L.replicated:sorted() table.sort({1, 2}, function(a, b) if a == 2 then mark(self) end return a < b end) end
function L.replicated:each(f) f() end
function L.replicated:eachTail(f) return run(f) end
function L.replicated:nothing() return run(function() end) end
`

// The Lua function after() sets a timer, and emit() emits an event. The timer or event must belong
// to the object whose code made that call, even if the code was reached through a tail call, a
// callback or pcall.
func TestOwnerOfTimersAndEvents(t *testing.T) {
	for _, c := range []struct{ body, want string }{
		{`lib:direct()`, "lib"},
		{`lib:tail()`, "lib"},
		{`return lib:tail()`, "lib"},
		{`lib:far()`, "lib"},
		{`lib:beneath()`, "lib"},
		{`lib:caught()`, "lib"},
		{`lib:sorted()`, "lib"},
		{`assert(pcall(lib.tail, lib))`, "lib"},
		{`other:tail()`, "other"},
		{`lib:each(function() other:far() end)`, "other"},
		{`lib:each(function() mark() end)`, "shop"},
		{`lib:each(mark)`, "shop"},
		{`return lib:eachTail(function() return mark() end)`, "shop"},
		{`lib:nothing() return mark()`, "shop"},
		{`pcall(function() lib:eachTail(error) end) run(mark)`, "shop"},
		{`branch:each(function() mark() end)`, "shop"},
	} {
		r := newRig(t)
		r.mustDeploy("lib.lua", ownerLibrary+`object("other", "lib")`)
		r.mustDeploy("shop.lua", `local S = object "shop"
object("branch", "shop")
local function mark() emit("e") after(1, "ring") end
local function run(f) return f() end
function S.replicated:ring() end
function S.replicated:each(f) f() end
function S.replicated:go()
`+c.body+`
end`)
		e := r.explain("shop", "go")
		if len(e.Timers) != 1 || len(e.Events) != 1 || e.Timers[0].Object != c.want || e.Events[0].Object != c.want {
			t.Errorf("%s: timers %v, events %v, want those of %s: %s", c.body, e.Timers, e.Events, c.want, show(decodeResult(t, e.Result)))
		}
	}
}

// Version 2 of the state machine changed how it finds the object that owns a timer or an event.
// That must not cost extra steps, so that a call that fit its budget under version 1 still fits.
func TestOwnerCostsNoMore(t *testing.T) {
	r := newRigV1(t)
	r.mustDeploy("lib.lua", ownerLibrary)
	methods := []string{"direct", "nothing", "tail", "sorted"}
	before := map[string]int{}
	for _, m := range methods {
		before[m] = r.steps("lib", m)
	}
	r.expect("upgrade", r.cmd(command.AppendUpgrade(nil, 2)), "")
	for _, m := range methods {
		if now := r.steps("lib", m); now > before[m] {
			t.Errorf("%s: %d steps, %d under version 1", m, now, before[m])
		}
	}
}
