package luafsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	lua "github.com/yuin/gopher-lua"
)

// linkedClasses returns a module of classes that all reach each other. Each also has the given lines.
func linkedClasses(classes int, more string) command.Script {
	var b strings.Builder
	kinds := []string{"string", "integer", "string[]", `"a"|"b"|"c"`}
	for c := range classes {
		fmt.Fprintf(&b, "--- A record of the business.\n---@class C%d\n---@field name string\n", c)
		for f := range 9 {
			fmt.Fprintf(&b, "---@field f%d_%d? %s the meaning of this field\n", c, f, kinds[f%4])
		}
		fmt.Fprintf(&b, "%s---@field next? C%d\n---@field others? table<string, C%d>\n\n", more, (c+1)%classes, (c*7+3)%classes)
	}
	return command.Script{Name: "types.lua", Source: b.String() + "return {}\n"}
}

// usersOfClasses returns scripts with a schema, an index and 20 methods, which use linkedClasses.
func usersOfClasses(first, end, classes int) (scripts []command.Script) {
	for i := first; i < end; i++ {
		source := fmt.Sprintf(`require("types")
---@class O%[1]d
---@field rows table<string, C%[2]d>
---@field count integer
local O = object("o%[1]d", {schema = "O%[1]d", indexes = {rows = {by_name = {"name"}}}})
function O:init() self.rows, self.count = {}, 0 end
function O.query:size() return self.count end
`, i, i%classes)
		for k := range 20 {
			source += fmt.Sprintf(`
--- Stores a record, and returns the one that it replaces.
---@param id string
---@param r C%[1]d
---@return C%[1]d?
function O.replicated:m%[2]d(id, r)
  local old = self.rows[id]
  if old == nil then self.count = self.count + 1 end
  self.rows[id] = r
  return old
end
`, i%classes, k)
		}
		scripts = append(scripts, command.Script{Name: fmt.Sprintf("o%d.lua", i), Source: source})
	}
	return scripts
}

func deployOf(scripts ...command.Script) []byte { return command.AppendDeploy(nil, 0, 0, scripts) }

// newLargeProject returns a rig with 200 scripts that share 100 classes.
func newLargeProject(t testing.TB) *rig {
	r := newRig(t)
	r.mustApply(command.AppendSetting(nil, 0, 0, "deploy_instructions", 1e8))
	r.mustApply(deployOf(append(usersOfClasses(0, 200, 100), linkedClasses(100, ""))...))
	return r
}

// shapesOfCode has a script for each thing that the size counts. Each takes between 1 and 4 MiB.
var shapesOfCode = []struct {
	name, source string
	bytes        int64
}{
	{"instructions", "return function(a)\n" + strings.Repeat("a.b(a.c..a)\n", 4000) + "end", 1_545_944},
	{"annotations", strings.Repeat("---@alias A "+strings.Repeat("1|", 100)+"2\n", 100) + "return {}", 1_169_251},
	{"constants", "local t = {} for i = 1, 5000 do t[i] = {n = i} end return t", 2_566_335},
	{"objects", `for i = 1, 1000 do object("x" .. i) end`, 1_591_993},
	{"instances", `object "p" for i = 1, 1000 do object("x" .. i, "p") end`, 1_081_760},
	{"caught", `for i = 1, 1000 do pcall(object, "x" .. i) end`, 1_592_079},
	{"methods", `local X, f = object("x", {strict = false}).query, function(self, a, b) end for i = 1, 2000 do X["m" .. i] = f end`, 1_338_251},
	{"indexes", `local all = {} for i = 1, 50 do all["i" .. i] = {"a.b.c" .. i, "d[].e"} end
for i = 1, 20 do object("x" .. i, {indexes = {rows = all}}) end`, 1_522_878},
	{"parameters", inheritingClasses(40) + "local X = object 'x'\n---@param rows X\nfunction X.query:f(rows) end", 1_471_273},
	{"schema", inheritingClasses(40) + "object('x', {schema = 'X'})", 2_061_854},
	{"literals", longLiteral(400) + "local X = object 'x'\n---@param a X\nfunction X.query:f(a) end", 2_795_154},
}

// inheritingClasses declares X, whose rows are of one of n classes that each inherit 190 fields.
func inheritingClasses(n int) string {
	source := "---@class Base\n"
	for i := range 190 {
		source += fmt.Sprintf("---@field f%d? string\n", i)
	}
	var names []string
	for k := range n {
		source += fmt.Sprintf("\n---@class K%d: Base\n---@field kind 'k%[1]d'\n", k)
		names = append(names, fmt.Sprint("K", k))
	}
	return source + "\n---@class X\n---@field rows? table<string, " + strings.Join(names, "|") + ">\n\n"
}

// longLiteral declares X, in which a literal of the given length appears 3,600 times.
func longLiteral(length int) string {
	var fields []string
	for i := range 60 {
		fields = append(fields, fmt.Sprintf("f%d: T", i))
	}
	return fmt.Sprintf("---@alias G<T> {v: {%s}}\n---@alias H<T> G<{%[1]s}>\n\n---@class X\n---@field a? H<'%s'>\n\n",
		strings.Join(fields, ","), strings.Repeat("x", length))
}

func (r *rig) codeHolder() Holder {
	holders := r.m.Memory().Holders
	if i := slices.IndexFunc(holders, func(h Holder) bool { return h.Name == "code" }); i >= 0 {
		return holders[i]
	}
	return Holder{}
}

// Each kind of code counts, by charges that only a new machine version may change. The refusal names the largest script, and its advice works.
func TestCodeBytesLimitsADeploy(t *testing.T) {
	for _, shape := range shapesOfCode {
		t.Run(shape.name, func(t *testing.T) {
			r := newRig(t)
			r.set("code_bytes", 1<<20)
			deploy := deployOf(command.Script{Name: "a.lua", Source: "return {}"}, command.Script{Name: "large.lua", Source: shape.source},
				command.Script{Name: "z.lua", Source: "return {}"})
			r.mustRefuse(deploy, "budget: large.lua:1:1: the loaded scripts would take more than 1048576 bytes")
			r.set("code_bytes", 4<<20)
			r.mustApply(deploy)
			if got := r.codeHolder(); got.Bytes != shape.bytes || got.Limit != 4<<20 {
				t.Errorf("got %+v, want %d bytes", got, shape.bytes)
			}
			if got, want := restored(t, r.m).prog.size.bytes, r.codeHolder().Bytes; got != want {
				t.Errorf("%d bytes after a restore, and %d before", got, want)
			}
		})
	}
}

// A small script crosses the limit before a larger one has been loaded. The error still names the larger one.
func TestRefusalNamesTheLargestScript(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("a.lua", "return {}")
	r.mustDeploy("large.lua", `for i = 1, 600 do object("x" .. i) end`)
	r.set("code_bytes", 1<<20)
	r.mustRefuse(deployOf(command.Script{Name: "a.lua", Source: `for i = 1, 500 do object("a" .. i) end`}), "large.lua:1:1:")
}

// Code above the limit can be restored, dropped and replaced by code that is no larger.
func TestCodeAboveTheLimitMayShrink(t *testing.T) {
	objects := func(n int) command.Script {
		return command.Script{Name: "many.lua", Source: fmt.Sprintf(`for i = 1, %d do object("x" .. i) end`, n)}
	}
	r := newRig(t)
	r.mustApply(deployOf(objects(2000), command.Script{Name: "one.lua", Source: `object "one"`}))
	r.set("code_bytes", 1<<20)
	r.m = restored(t, r.m)
	r.mustRefuse(deployOf(objects(2001)), "code_bytes")
	r.mustApply(deployOf(objects(2000)))
	r.mustApply(command.AppendDrop(nil, 0, 0, "one"))
	r.mustApply(deployOf(objects(1500)))
}

// Code that exceeds the default when that comes into force may still grow by a third, once.
func TestDefaultCodeBytesHasHeadroom(t *testing.T) {
	text := func(name string, megabytes int) []byte { // which counts twice
		return deployOf(command.Script{Name: name, Source: fmt.Sprintf(`return ("x"):rep(%d * 1e6)`, megabytes)})
	}
	const small, large = 32 << 20, 256 << 20 // quotas
	for name, lower := range map[string]func(*rig){
		"upgrade": func(r *rig) {
			r.set(command.DerivedQuota, small)
			r.mustApply(command.AppendUpgrade(nil, MachineVersion))
		},
		"smaller voter": func(r *rig) {
			r.mustApply(command.AppendUpgrade(nil, 15)) // a later version would lower call_bytes too
			r.set(command.DerivedQuota, small)
			r.mustApply(command.AppendUpgrade(nil, MachineVersion))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRigV1(t)
			r.mustApply(command.AppendUpgrade(nil, 14))
			r.set(command.DerivedQuota, large)
			r.set("call_bytes", 64<<20)
			r.mustRefuse(command.AppendSetting(nil, 0, 0, "code_bytes", 1<<20), "no setting")
			r.mustApply(text("a.lua", 12))
			lower(r)
			r.m = restored(t, r.m)
			r.mustApply(text("b.lua", 3))
			r.set(command.DerivedQuota, small)
			r.mustRefuse(text("c.lua", 2), "code_bytes")

			r.mustApply(text("a.lua", 0))
			r.set(command.DerivedQuota, small)
			if got := r.codeHolder().Limit; got != small/2 {
				t.Errorf("after the code has shrunk, the limit is %d, want half of the quota", got)
			}
		})
	}
}

// The upgrade that stores the limits of calls has no code_bytes to store, so old logs lead to the same state.
func TestOldUpgradeStoresNoCodeBytes(t *testing.T) {
	r := newRigV1(t)
	r.mustDeploy("a.lua", `object "a"`)
	r.mustApply(command.AppendUpgrade(nil, 3))
	if got := r.m.store.Section(sectionSettings).GetString(nil, "code_bytes"); got != lua.LNil {
		t.Errorf("code_bytes is stored as %v", got)
	}
}

// 200 scripts with a module of 100 classes take at most a third of the default on a node of 512 MiB.
func TestLargeProjectLeavesRoom(t *testing.T) {
	r := newLargeProject(t)
	r.set(command.DerivedQuota, 128<<20)
	if got := r.codeHolder(); got.Bytes > got.Limit/3 {
		t.Errorf("the project takes %d of %d bytes", got.Bytes, got.Limit)
	}
}

// BenchmarkChangeSharedModule measures the dry run and the deploy of a module that 200 scripts require.
func BenchmarkChangeSharedModule(b *testing.B) {
	r := newLargeProject(b)
	more := ""
	for i := 0; b.Loop(); i++ {
		more += fmt.Sprintf("---@field note%d? string\n", i)
		deploy := deployOf(linkedClasses(100, more))
		r.m.Try(deploy, r.clock, false)
		r.mustApply(deploy)
	}
}
