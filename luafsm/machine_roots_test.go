package luafsm

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// scriptWithInstances returns a script that declares n instances of the object "c".
func scriptWithInstances(n int) string {
	var b strings.Builder
	b.WriteString("local C = object 'c'\nfunction C.query:get() end\n")
	for i := range n {
		fmt.Fprintf(&b, "object('a_%d', 'c')\n", i)
	}
	return b.String()
}

// allocatedBytes returns the number of bytes that the given function allocates.
func allocatedBytes(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Deploying, creating or migrating objects must allocate about the same amount per object, whether
// there are few objects or many. If the list of objects were copied for each one, the cost would be
// quadratic, and deploying 8,000 objects would take 8 s.
func TestManyObjectsAreLinear(t *testing.T) {
	const few, many, slack = 200, 1900, 3
	deployed := func(n int) uint64 {
		r := newRig(t)
		src := scriptWithInstances(n)
		return allocatedBytes(func() { r.mustDeploy("c.lua", src) }) / uint64(n)
	}
	created := func(n int) uint64 {
		r := newRig(t)
		r.mustDeploy("c.lua", scriptWithInstances(0))
		var cmds [][]byte
		for i := range n {
			cmds = append(cmds, command.AppendCreate(nil, 0, 0, fmt.Sprint("a_", i), "c"))
		}
		return allocatedBytes(func() { r.apply(cmds...) }) / uint64(n)
	}
	migrated := func(n int) uint64 {
		r := newRig(t)
		r.mustDeploy("c.lua", scriptWithInstances(n))
		src := strings.Replace(scriptWithInstances(n), "object 'c'", "object('c', {version = 2})", 1)
		return allocatedBytes(func() { r.mustDeploy("c.lua", src) }) / uint64(n)
	}
	for name, do := range map[string]func(int) uint64{"deploy": deployed, "create": created, "migrate": migrated} {
		if a, b := do(few), do(many); b > slack*a {
			t.Errorf("%s: %d bytes for each of %d objects, %d for each of %d", name, a, few, b, many)
		}
	}
}

// A published version keeps the objects that existed at that time, whatever happens to them later.
// A failed command or a dry run leaves the set of objects unchanged.
func TestVersionsKeepTheirObjects(t *testing.T) {
	r := newRig(t)
	create := func(name string) []byte { return command.AppendCreate(nil, 0, 0, name, "t") }
	drop := func(name string) []byte { return command.AppendDrop(nil, 0, 0, name) }
	src := func(version int) string {
		return fmt.Sprintf(`local T = object("t", {version = %d})
function T:init() self.n = 1 if fails then error("no") end end
function T.query:get() return self.n end`, version)
	}
	source := func(version int) string { return strings.Replace(src(version), "fails", "index() == 18", 1) }
	r.mustDeploy("t.lua", source(1))
	r.apply(create("u"))
	v := r.m.Publish()
	defer v.Release()
	knows := func(what string, v *Version, want string) {
		t.Helper()
		r.expect(what, strings.Join(v.roots.names(), " "), want)
		for _, name := range v.roots.names() {
			o := v.roots.named(name)
			r.expect(what, fmt.Sprint(o.name, v.roots.withTable(o.table) == o), name+"true")
			r.expect(what, show(decodeResult(t, NewQuerier().Query(v, command.AppendQuery(nil, name, "get", nil), nil))), "1")
		}
		if tables := merged(v.roots.base.byTable, v.roots.recent.byTable); len(tables) != len(v.roots.all()) {
			t.Errorf("%s: %d tables of %d objects", what, len(tables), len(v.roots.all()))
		}
	}
	expectObjects := func(what, want string) {
		t.Helper()
		v := r.m.Publish()
		defer v.Release()
		knows(what, v, want)
		if r.m.prog.x.roots != r.m.roots {
			t.Errorf("%s: the program knows other objects than the machine", what)
		}
	}
	for _, cmd := range [][]byte{create("w"), drop("u"), command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "t.lua", Source: source(2)}})} {
		// The list of objects is copied on write while a published version shares it. Create and
		// drop an object first, so that the dry run starts with a list that is not shared.
		r.apply(create("z"), drop("z"))
		r.m.DryRun(cmd, r.clock, nil)
		expectObjects("after a dry run", "t u")
	}
	r.expect("two in one entry", fmt.Sprint(len(r.apply(create("w"), create("x")))), "2")
	knows("before two were created", v, "t u")
	expectObjects("created", "t u w x")
	r.apply(drop("u"), create("u"), drop("x"))
	knows("before one was dropped", v, "t u")
	expectObjects("dropped", "t u w")
	r.mustDeploy("t.lua", source(2))
	knows("before a deploy", v, "t u")
	if got := v.roots.named("u").version; got != 1 {
		t.Errorf("u has version %d in an old version", got)
	}
	expectObjects("deployed", "t u w")
	for r.m.Index() < 17 {
		r.apply(create("w"))
	}
	r.expect("init fails", r.cmd(create("y")), "script: t.lua:2: no")
	r.expect("the same entry", fmt.Sprint(r.m.Index()), "18")
	expectObjects("after a failure", "t u w")
	r.expect("again", r.cmd(create("y")), "")
	expectObjects("again", "t u w y")
}
