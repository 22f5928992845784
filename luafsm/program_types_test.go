package luafsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// However the scripts have come to be deployed, they share the same types and have the same size.
func TestSharingDoesNotDependOnHistory(t *testing.T) {
	module, users := linkedClasses(10, ""), usersOfClasses(0, 4, 10)
	atOnce := newCompilingRig(t)
	atOnce.mustApply(deployOf(append(users[:3:3], module)...))

	r := newCompilingRig(t)
	r.mustApply(deployOf(linkedClasses(10, "---@field old? string\n"), users[3], users[2]))
	r.mustApply(deployOf(module, users[1]))
	r.mustApply(deployOf(users[0]))
	r.mustApply(command.AppendDrop(nil, 0, 0, "o3"))
	for name, m := range map[string]*Machine{"at once": atOnce.m, "in steps": r.m, "restored": restored(t, r.m)} {
		if got, want := m.prog.size.bytes, atOnce.m.prog.size.bytes; got != want {
			t.Errorf("%s: the size is %d, want %d", name, got, want)
		}
		a, b := m.code.readings["o0.lua"], m.code.readings["o2.lua"]
		own := 0
		for _, table := range a.tables {
			if !slices.Contains(b.tables, table) {
				own++
			}
		}
		if own > 2 { // its class and its rows
			t.Errorf("%s: a script has %d of its %d tables to itself", name, own, len(a.tables))
		}
		if &a.contracts[0].types["C5"].Fields[0] != &b.contracts[0].types["C5"].Fields[0] {
			t.Errorf("%s: two scripts have their own copies of a parameter's class", name)
		}
	}
}

// Classes with the same text differ if a name in them means something else, however far away that is.
func TestEqualClassesKeepTheirMeaning(t *testing.T) {
	r := newCompilingRig(t)
	for name, id := range map[string]string{"texts": "string", "numbers": "integer"} {
		r.mustDeploy(name+".lua", fmt.Sprintf(`---@alias Id %s

---@class Row
---@field next? Link

---@class Link
---@field row? Row
---@field ids? Id[]

---@class State
---@field row? Row
local O = object("%s", {schema = "State"})
---@param row Row
function O.replicated:pass(row) end
function O.replicated:store(row) self.row = row end`, id, name))
	}
	record := func(key string, value []byte) []byte {
		return append(codec.AppendString(codec.AppendMapLen(nil, 1), key), value...)
	}
	for _, method := range []string{"pass", "store"} {
		for _, c := range []struct {
			object string
			id     any
			want   string
		}{
			{"texts", "a", ""}, {"texts", 1, "expected string"},
			{"numbers", 1, ""}, {"numbers", "a", "expected integer"},
		} {
			res := r.call(c.object, method, record("next", record("ids", args(c.id))))
			if (res.Code == command.CodeOK) != (c.want == "") || !strings.Contains(show(res), c.want) {
				t.Errorf("%s:%s with the id %v: got %s, want %q", c.object, method, c.id, show(res), c.want)
			}
		}
	}
}

// A deploy that leaves a class alone doesn't pay for comparing it.
func TestUnchangedClassIsNotCompared(t *testing.T) {
	script := func(n int) []byte {
		return deployOf(command.Script{Name: "x.lua", Source: inheritingClasses(20) +
			fmt.Sprintf("local X = object('x', {schema = 'X'}) function X.query:v() return %d end", n)})
	}
	r := newCompilingRig(t)
	r.mustApply(script(1))
	first := r.m.Charged().Steps
	r.mustApply(script(2))
	if second := r.m.Charged().Steps - first; second > first+100 {
		t.Errorf("the second deploy took %d instructions, and the first %d", second, first)
	}
}

// allocated returns the bytes that the process allocates while f runs.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// A type whose description would take 720 MB is refused before that has been built.
func TestLongLiteralIsRefusedEarly(t *testing.T) {
	r := newCompilingRig(t)
	deploy := deployOf(command.Script{Name: "x.lua", Source: longLiteral(200_000) + "object('x', {schema = 'X'})"})
	if bytes := allocated(func() { r.mustRefuse(deploy, "instruction limit reached") }); bytes > 500e6 {
		t.Errorf("the deploy allocated %d bytes", bytes)
	}
}

// A dry run finds no change in the parameters and results of many scripts whose classes all reach each other.
func TestLinkedClassesAreUnchanged(t *testing.T) {
	r := newCompilingRig(t)
	r.mustApply(deployOf(append(usersOfClasses(0, 3, 120), linkedClasses(120, ""))...))
	module := linkedClasses(120, "")
	module.Source += "-- a remark\n"
	if report := r.dryReport(module); strings.Contains(report, "m0") {
		t.Errorf("the report names a method: %.300s", report)
	}
}

// The types of results are read after the deploy. Scripts share them, and they stay within code_bytes.
func TestTypesOfResultsAreBounded(t *testing.T) {
	r := newCompilingRig(t)
	r.mustDeploy("types.lua", inheritingClasses(10)+"return {}")
	const scripts = 8
	deploy := func(header string) {
		for i := range scripts {
			r.mustDeploy(fmt.Sprintf("o%d.lua", i), fmt.Sprintf(`require("types")
%s
local O = object("o%d")
---@return {list: string[], x: X?}
function O.query:get() return {list = {}} end`, strings.ReplaceAll(header, "#", fmt.Sprint(i)), i))
		}
	}
	readAll := func() (most int64) {
		for i := range 2 * scripts {
			res := r.query(command.AppendQuery(nil, fmt.Sprint("o", i%scripts), "get", nil))
			if got := exactJSON(t, res.Values); got != `[{"list":[]}]` {
				t.Fatalf("got %s", got)
			}
			most = max(most, r.m.code.returns.bytes)
		}
		return most
	}
	const one = 10 * 190 * 200 // about the size of the linked classes
	deploy("")
	if got := readAll(); got < one/2 || got > 2*one {
		t.Errorf("equal types take %d bytes, want about %d", got, one)
	}
	r.set("code_bytes", 1<<20)
	deploy("---@class (partial) Base\n---@field own#? string\n")
	if got := readAll(); got > 1<<20+one {
		t.Errorf("different types take %d bytes, with a limit of 1 MiB", got)
	}
}
