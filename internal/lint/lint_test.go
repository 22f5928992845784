package lint

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// Check must report findings for every faulty script in testdata/check. The findings must match the
// .txt file that has the same base name as the script.
func TestCheck(t *testing.T) {
	files, err := filepath.Glob("testdata/check/*.lua")
	if err != nil || len(files) < 30 {
		t.Fatalf("%d scripts, %v", len(files), err)
	}
	for _, f := range files {
		src, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		for _, x := range Check([]command.Script{{Name: filepath.Base(f), Source: string(src)}}, nil) {
			b.WriteString(x.String() + "\n")
		}
		golden := strings.TrimSuffix(f, ".lua") + ".txt"
		if *update {
			if err := os.WriteFile(golden, []byte(b.String()), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(golden)
		if err != nil {
			t.Fatal(err)
		}
		if b.String() != string(want) || b.Len() == 0 {
			t.Errorf("%s:\n got %s\nwant %s", f, b.String(), want)
		}
	}
}

// A function that runs only while the script loads may assign to the script's local variables. A
// function that a method can call may not.
func TestLoadTimeFunctionsMayAssignLocals(t *testing.T) {
	const build = `local total, names = 0, {}
local function add(n) total = total + 1 names[total] = n end
local function build() add("a") add("b") end
build()
local T = object "t"
`
	for src, wantFindings := range map[string]int{
		build + `function T.replicated:n() return total, names[1] end`:                     0,
		build + `function T.replicated:n() add("c") return total end`:                      1,
		build + `local function more() build() end function T.replicated:n() more() end`:   1,
		build + `function T.replicated:n() local f = function() build() end f() end`:       1,
		`local n = 0 local function f() n = n + 1 f() end local T = object "t"`:            0,
		`local n = 0 local T = object "t" function T:init() n = n + 1 end`:                 1,
		`local n = 0 local T = object "t" local function f() n = 1 end T.replicated.f = f`: 0, // the linter misses that f becomes a method, but the deploy fails
		`local n = 0 local T = object "t" local function f() x = n end f()`:                1, // reported because x is a global
		`local T = object "t" local n = 0 local function f() return os.time() end n = f()`: 0, // the linter misses the call of os.time, but the deploy fails
	} {
		if got := Check([]command.Script{{Name: "t.lua", Source: src}}, nil); len(got) != wantFindings {
			t.Errorf("%s\n%d findings, want %d: %v", src, len(got), wantFindings, got)
		}
	}
	m := luafsm.NewCurrent(luafsm.Options{})
	if r := deploy(m, "t.lua", `local n = 0 local T = object "t" local function f() n = 1 end T.replicated.f = f`); r.Code != command.CodeBadArgument {
		t.Errorf("a helper as a method: %v %s", r.Code, r.Message)
	}
	if r := deploy(m, "t.lua", build+`function T.query:n() return total, names[2] end`); r.Code != command.CodeOK {
		t.Fatal(r.Message)
	}
}

// TestCheckAcceptsValidScripts checks that the linter reports no false positives. Some of these
// scripts are correct but resemble the faulty ones in testdata/check. Others can't be proved wrong
// without running them.
func TestCheckAcceptsValidScripts(t *testing.T) {
	const prelude = `local X = object "x"
function X:init() self.n, self.t, self.list = 0, {}, {} end
function X.replicated:inc() self.n = self.n + 1 end
function X.query:get() return self.n end
function X:show() print(self:get()) end
object("y", "x")
`
	for _, src := range []string{
		prelude + `function X.query:m(o) local s = self s = o s:inc() s.n = 1 end`,
		// The linter must accept two things that are common in libraries: idioms that detect the
		// Lua version, and forbidden calls inside functions that the script never uses.
		`local unpack, pack = table.unpack or unpack, table.pack local clock, load = os.clock, load or loadstring ` + prelude,
		`local _ENV, old = nil, _VERSION == "Lua 5.1" and not rawlen if setfenv then setfenv(1, {}) end ` + prelude,
		`local lib = {} function lib.run(s) return loadstring(s)() end function lib.quit() os.exit(1) end ` + prelude + `function X.replicated:m() return lib end`,
		`local next_entry = pairs({}) ` + prelude + `function X.query:m() return next_entry(self.t) end`,
		prelude + `function X.query:m() self = {} self.n = 1 end`,
		prelude + `function X.replicated:m() if self.hook then self:hook() end end`,
		prelude + `local lib = {} function lib.wait() sleep(1) end local pause = function() sleep(1) end function X:here() lib.wait() pause() end`,
		prelude + `X.wait = function(self) sleep(1) end`,
		prelude + `function X.replicated:m(s) s:nosuch() s.inc = 1 end`,
		prelude + `function X.query:m() local t = self.t or {} t.a = 1 table.insert(t, 1) end`,
		prelude + `function X.query:m() local t = copy(self.t) t.a = 1 table.sort(t) rawset(t, "b", 2) setmetatable(t, {}) end`,
		prelude + `function X.query:m() for k, v in pairs(self.list) do v = copy(v) v.a = 1 end for k, v in pairs({{}}) do v.a = 1 end end`,
		prelude + `function X.query:m() for k, v in pairs(copy(self.list)) do v.a = 1 end end`,
		prelude + `function X.query:m() local t = {} function t:f() self.n = 1 self:nosuch() end t:f() end`,
		prelude + `function X.query:m() local f = function(self) self.n = 1 self:inc() end f({inc = type}) end`,
		prelude + `function X.query:m(list) table.insert(list, 1) list[1] = 2 return list end`,
		prelude + `function X.query:m() local table = {insert = type} table.insert(self.list) local emit, after = type, type emit(1) after(1, "no") end`,
		prelude + `local function tell(on) if on then emit("x") end end function X.query:m() tell(false) end function X.replicated:r() tell(true) end`,
		prelude + `X.replicated.m = function(self) end function X.replicated:r() self:m() after(1, "m") end`,
		prelude + `for _, n in ipairs({"a", "b"}) do X.replicated["get_" .. n] = function(self) return n end end function X.replicated:r() self:get_a() after(1, "get_b") end`,
		prelude + `local R = X.replicated function R:m() end function X.replicated:r() self:m() after(1, "m") end`,
		prelude + `local function define(d) function d.replicated:m() end end define(X) function X.replicated:r() self:m() after(1, "m") end`,
		prelude + `function X.replicated:r() pcall(X.replicated.inc, self) X.replicated.inc(self) y:inc() x:get() after(1, "inc") end`,
		prelude + `function X.replicated:r() self.f = function() end self:f() self.f = nil rawset(self, "g", type) self:g() self.g = nil end`,
		prelude + `function X.replicated:r() self.inc = nil local t = {} t.inc = 1 self.t.inc = 1 self.n = 5 end`,
		prelude + `function X.replicated:r() local function later() after(1, "nosuch") end return later end`,
		prelude + `function X.replicated:r(name) after(1, name) after(1, 5) end`,
		prelude + `function X:here() local t = self.list t[1] = 2 table.insert(t, 1) self.async:inc() self:inc() self:show() end`,
		prelude + `function X:here() local log, all = self.list, self.get(self) table.sort(log) after(1, function() print(all) end) watch(self, print) return list, setmetatable(self.t, {}) end`,
		prelude + `function X.query:m(o) local t = {get = type} return t.get(5), o.get(5), X.query.get(self), self.get(y) end`,
		prelude + `function X:here() local X = {} X.n = 1 X:any() local x = {} x.n = 2 x:any() end`,
		prelude + `function X.replicated:r(x, y) x:nosuch() y.inc = 1 end`,
		`local defs = {o = object "t"} function defs.o.replicated:m() end local U = object "u" function U.replicated:r() t:m() end`,
		`local name = "a" local A = object "a" local function get(t) return t[name] end function A.query:m() return get(self) end`,
	} {
		if got := Check([]command.Script{{Name: "t.lua", Source: src}}, nil); len(got) != 0 {
			t.Errorf("%s\n%v", src, got)
		}
	}
	two := []command.Script{
		{Name: "a.lua", Source: `object("y", "x") local A = object "a" function A.replicated:r() x:inc() y:inc() x.n = 1 x.other = 2 end`},
		{Name: "b.lua", Source: `local X = object "x" function X.replicated:inc() end`},
	}
	if got := Check(two, nil); len(got) != 0 {
		t.Error(got)
	}
	for _, src := range []string{two[0].Source, `local A = object "a" function A.replicated:r() x:inc() x:nosuch() x.n = 1 end`} {
		if got := Check([]command.Script{{Name: "a.lua", Source: src}}, func(name string) bool { return name == "x" }); len(got) != 0 {
			t.Error(got)
		}
	}
}

// TestManyCalls lints a script with 1000 query methods that all call the same function. That
// function makes 3000 calls that are forbidden in a query. A linter that scanned all methods for
// each call would take minutes.
func TestManyCalls(t *testing.T) {
	var b strings.Builder
	b.WriteString("local A = object 'a'\nfunction A.replicated:m() end\nlocal function h()\n" + strings.Repeat("a:m() ", 3000) + "\nend\n")
	for i := range 1000 {
		fmt.Fprintf(&b, "function A.query:x%d() h() end\n", i)
	}
	got := Check([]command.Script{{Name: "t.lua", Source: b.String()}}, nil)
	if len(got) != findingsMax+1 || got[findingsMax].Text != moreFindings {
		t.Fatalf("%d findings, want %d and the marker", len(got), findingsMax)
	}
	for i, f := range got[:findingsMax] {
		want := luafsm.Finding{File: "t.lua", Line: 4, Col: 3 + 6*i, Text: "a:m is a replicated method: a query can't call it; a:x0 makes this call indirectly"}
		if f != want {
			t.Fatalf("got %v, want %v", f, want)
		}
	}
}

// BenchmarkChain lints a chain of 4,000 functions, each of which calls the previous one. The time
// must be linear in the length of the chain, because the leader lints every script that a client
// deploys.
func BenchmarkChain(b *testing.B) {
	var src strings.Builder
	src.WriteString("local X = object 'x'\nlocal function f0() emit('x') end\n")
	for i := range 4000 {
		fmt.Fprintf(&src, "local function f%d() f%d() end\n", i+1, i)
	}
	src.WriteString("function X.replicated:m() f4000() end\n")
	for b.Loop() {
		Check([]command.Script{{Name: "x.lua", Source: src.String()}}, nil)
	}
}

// TestSafetyDoesNotDependOnLint bypasses the linter to deploy scripts that it would reject. Each
// forbidden operation must still fail, either when the script loads or when it runs. A state
// machine restored from a snapshot after the deploy must have the same results and state as the
// original. The expected outcomes are in testdata/unchecked.txt.
func TestSafetyDoesNotDependOnLint(t *testing.T) {
	effort.Long(t)
	files, err := filepath.Glob("testdata/check/*.lua")
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, f := range files {
		src, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		m := luafsm.NewCurrent(luafsm.Options{})
		deploy(m, "counter.lua", `local C = object "counter" function C:init() self.n = 0 end function C.replicated:inc() self.n = self.n + 1 return self.n end`)
		r := deploy(m, filepath.Base(f), string(src))
		fmt.Fprintf(&b, "%s: %v %s\n", filepath.Base(f), r.Code, r.Message)
		for range 2 {
			again := restored(t, m)
			first, second := callAll(m), callAll(again)
			if first != second || m.Digest() != again.Digest() {
				t.Errorf("%s: a machine that was restored differs:\n%s\n%s", f, first, second)
			}
			b.WriteString(first)
		}
	}
	const golden = "testdata/unchecked.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || b.String() != string(want) {
		t.Errorf("%v: the outcomes are not those of %s:\n%s", err, golden, b.String())
	}
}

func restored(t *testing.T, m *luafsm.Machine) *luafsm.Machine {
	t.Helper()
	v := m.Publish()
	defer v.Release()
	var b bytes.Buffer
	if err := v.Dump(&b); err != nil {
		t.Fatal(err)
	}
	out, err := luafsm.Restore(&b, luafsm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// callAll calls every method of every object and returns one line per outcome.
func callAll(m *luafsm.Machine) string {
	v := m.Publish()
	r := decode(luafsm.NewQuerier().Query(v, command.AppendDescribe(nil), nil))
	v.Release()
	d := codec.NewDecoder(r.Values)
	if _, err := d.ArrayLen(); err != nil {
		panic(err)
	}
	all, err := command.DecodeDescription(&d)
	if err != nil {
		panic(err)
	}
	var b strings.Builder
	none := codec.AppendArrayLen(nil, 0)
	for _, o := range all.Objects {
		for _, method := range o.Methods {
			var r command.Result
			switch method.Kind {
			case command.Local:
				continue
			case command.Replicated:
				r = apply(m, command.AppendCall(nil, 0, 0, o.Name, method.Name, none))
			default:
				v := m.Publish()
				r = decode(luafsm.NewQuerier().Query(v, command.AppendQuery(nil, o.Name, method.Name, none), nil))
				v.Release()
			}
			fmt.Fprintf(&b, "  %s:%s %v %s %x\n", o.Name, method.Name, r.Code, r.Message, r.Values)
		}
	}
	return b.String()
}

// deploy deploys a script without the leader's checks.
func deploy(m *luafsm.Machine, name, source string) command.Result {
	return apply(m, command.AppendDeploy(nil, 0, 0, []command.Script{{Name: name, Source: source}}))
}

func apply(m *luafsm.Machine, cmd []byte) command.Result {
	data := codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: 1, Seed: 1, Count: 1}), cmd)
	var res luafsm.Results
	m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &res)
	return decode(res.At(0))
}

func decode(b []byte) command.Result {
	d := codec.NewDecoder(b)
	r, err := command.DecodeResult(&d)
	if err != nil {
		panic(err)
	}
	return r
}

// A mistake in a type annotation is reported by the function Warnings. It must not be reported
// by Check, because any finding of Check would cause the deploy to be rejected.
func TestAnnotations(t *testing.T) {
	scripts := []command.Script{{Name: "t.lua", Source: `#!/usr/bin/env syncsh
local T = object "t"
--- Adds.
---@param n numbr
---@param m number
---@param ... any
---@return Thing
function T.replicated:add(n, ...) return n end
`}, {Name: "u.lua", Source: "---@class Thing"}}
	var got []string
	for _, f := range Warnings(scripts) {
		got = append(got, f.Message())
	}
	want := "t.lua:4:13: unknown type 'numbr' [bad-annotation]\nt.lua:5:11: the method has no parameter 'm' [bad-annotation]"
	if strings.Join(got, "\n") != want {
		t.Errorf("got %s", strings.Join(got, "\n"))
	}
	if f := Check(scripts[:1], nil); len(f) > 0 {
		t.Errorf("a deploy would be refused: %v", f)
	}
}
