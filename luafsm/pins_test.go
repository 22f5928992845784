package luafsm

import (
	"runtime"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// A substring that outlives a call must not keep the whole original string in memory. It may retain
// only about its own length.
func TestSubstringsDoNotRetainTheirSource(t *testing.T) {
	effort.Integration(t) // seconds of work on one goroutine
	const text = `local s = "=y" .. ("x"):rep(4e6) `
	for _, c := range []struct{ name, body string }{
		{"sub", text + `keep(s:sub(1, 2))`},
		{"sub of one byte", text + `keep(s:sub(1, 1))`},
		{"sub of sub", text + `while #s > 10 do s = s:sub(1, #s * 0.9) end keep(s)`},
		{"all but a byte, then a part", text + `s = s:sub(2) keep(s:sub(1, 5))`},
		{"match", text + `keep(s:match("=y"))`},
		{"match with captures", text + `keep((select(2, s:match("(=)(y)"))))`},
		{"find", text + `keep((select(3, s:find("(=y)"))))`},
		{"gmatch", text + `for k, v in s:gmatch("(=)(y)") do keep(k) keep(v) break end`},
		{"gmatch without captures", text + `for k in s:gmatch("=y") do keep(k) break end`},
		{"gsub with a function", text + `s:gsub("=y", function(k) keep(k) end, 1)`},
		{"gsub with a table", text + `s:gsub("=y", setmetatable({}, {__index = function(_, k) keep(k) end}), 1)`},
		{"gsub with a text", text + `keep((s:gsub("(=y).*", "%1", 1)))`},
		{"key", text + `self.t[s:sub(1, 2) .. index()] = 1 self.t[s:sub(1, 10)] = 1`},
		{"format", text + `keep(("%.2s"):format(s))`},
		{"json", `local s = '["a=' .. ("x"):rep(4e6) .. '", "=y"]' keep(json.decode(s)[2])`},
		{"caught error", text + `local _, e = pcall(error, s:sub(1, 2)) keep(e)`},
		{"in a new table", text + `self.t[#self.t + 1] = {{s:sub(1, 2), k = s:match("=")}}`},
		{"number", text + `keep(tostring(#s))`},
		{"event", text + `emit("x", s:sub(1, 2))`},
		{"topic", text + `emit(s:sub(1, 2))`},
		{"timer", text + `after(100, "run", s:sub(1, 2))`},
		{"result of a session", text + `return s:sub(1, 2)`},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			if got := show(r.deploy("t.lua", `local T = object 't'
function T:init() self.t = {} end
function T.replicated:run(arg)
  local function keep(v) self.t[#self.t + 1] = v end
  `+c.body+`
end`)); got != "t: new, version 1 (t.lua)" {
				t.Fatal(got)
			}
			r.apply(command.AppendSetting(nil, 0, 0, "instructions", 100_000_000))
			session := command.OpenedSession(r.apply(command.AppendOpen(nil))[0])
			start := liveHeapBytes()
			const calls = 12
			for i := range calls {
				res := r.apply(command.AppendIn(nil, command.AppendCall(nil, 0, 0, "t", "run", args()), session, uint64(i+1), 0))[0]
				if res.Code != command.CodeOK {
					t.Fatalf("%.200s", show(res))
				}
			}
			// Allow for the strings that the last call may have left on the Lua stack.
			const maxGrowth = 16 << 20
			if n := liveHeapBytes() - start; n > maxGrowth {
				t.Errorf("%d calls pin %d MB", calls, n>>20)
			}
			runtime.KeepAlive(r)
		})
	}
}

// An idle Querier must not keep a reference to the state machine that it last queried. A node
// replaces its state machine when it installs a snapshot, and such a reference would keep the old
// state in memory.
func TestQuerierHoldsNoState(t *testing.T) {
	for name, query := range map[string][]byte{
		"query": command.AppendQuery(nil, "t", "ask", args()), "error": command.AppendQuery(nil, "t", "fail", args()),
		"keys": command.AppendKeys(nil, "t", args(), ""), "description": command.AppendDescribe(nil), "explanation": command.AppendExplain(nil, "t", "ask", args()),
	} {
		q, start := NewQuerier(), liveHeapBytes()
		func() {
			r := newRig(t)
			r.mustDeploy("t.lua", `local T = object 't'
function T:init() self.text = ("x"):rep(8e6) end
function T.query:ask() local function length(t) return #t.text end return length(self) end
function T.query:fail() error(self) end`)
			v := r.m.Publish()
			defer v.Release()
			q.Query(v, query, nil)
		}()
		if n := liveHeapBytes() - start; n > 4<<20 {
			t.Errorf("%s: %d MB are held", name, n>>20)
		}
		runtime.KeepAlive(q)
	}
}

// liveHeapBytes returns the heap bytes in use.
func liveHeapBytes() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// The parts of strings that the machine itself hands out or stores must not retain the rest either.
func TestStoredPartsPinNothing(t *testing.T) {
	const script = `local T = object("t", {indexes = {todo = {by_url = {"url"}}}})
local long = ("x"):rep(4000)
function T:init() self.todo, self.done = {}, {} end
function T.replicated:id(n)
  self.todo["page" .. n] = {url = long .. n}
  for id in table.with_index(self, "by_url"):range() do self.todo[id], self.done[id] = nil, true end
end
function T.replicated:long_id(n) self:id(("i"):rep(100) .. n) end
function T.replicated:timer(n) after(0, "fail", n) end
function T.replicated:fail(n) error(n .. long) end`
	for _, method := range []string{"id", "long_id", "timer"} {
		r := newRig(t)
		r.mustDeploy("t.lua", script)
		start := liveHeapBytes()
		for n := range 1000 {
			r.mustApply(command.AppendCall(nil, 0, 0, "t", method, args(n)))
			r.tick()
		}
		if *spilled { // the dead pages are in the heap too, until their finalizers have run
			runtime.GC()
			runtime.GC()
		}
		if uncounted := liveHeapBytes() - start - int(r.m.Size()); uncounted > 2<<20 {
			t.Errorf("%s: %d bytes are held beyond the state's size", method, uncounted)
		}
	}
}
