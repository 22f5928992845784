package luafsm

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/internal/source"
)

const codeScript = `local T = object 't'
local list, n = {1, 2, {3}}, 7
local function add(a) return a + n end
function T:init() self.x = 1 end
function T.replicated:run(a) self.x = self.x + add(a) return self.x, list[3][1], #list, ("x"):rep(3) end
function T.replicated:deep() local function f() return 1 + f() end return f() end
function T.query:sink() local function f() return 1 + f() end return f() end
function T.query:get() return self.x, add(1) end
`

// largeScript returns a script of n functions that is slow to compile.
func largeScript(n int) string {
	return strings.Repeat("do local _ = function(a) local x = a + 1 return x * a - 2 .. 'y' end end\n", n)
}

// Scripts are compiled only when they are deployed or restored. They are not recompiled after a
// stack overflow, for the deploy of another script, or for a new Querier.
func TestScriptsAreCompiledOnce(t *testing.T) {
	r := newCompilingRig(t)
	r.mustDeploy("t.lua", codeScript)
	proto := func(p *program) any { return p.defs["t"].methods["run"].fn.Proto }
	was := proto(r.m.prog)
	r.mustDeploy("u.lua", "local U = object 'u'")
	r.expect("overflow", show(r.call("t", "deep")), "budget: t.lua:6: stack overflow")
	if proto(r.m.prog) != was {
		t.Error("an overflow has compiled a script again")
	}
	r.expect("drop", r.cmd(command.AppendDrop(nil, 0, 0, "u")), "")
	if proto(r.m.prog) != was {
		t.Error("the machine has compiled a script again")
	}
	v, q := r.m.Publish(), NewQuerier()
	defer v.Release()
	for _, c := range []struct{ method, want string }{{"get", "1 8"}, {"sink", "budget: t.lua:7: stack overflow"}, {"get", "1 8"}} {
		if got := show(decodeResult(t, q.Query(v, command.AppendQuery(nil, "t", c.method, nil), nil))); got != c.want {
			t.Errorf("query %s: %s", c.method, got)
		}
	}
	if proto(q.prog) != was {
		t.Error("a Querier has compiled a script again")
	}
}

// The cost of recovering from a stack overflow does not depend on the amount of deployed code.
func TestOverflowIsCheap(t *testing.T) {
	effort.Long(t)
	allocsPerOverflow := func(extraScripts int) uint64 {
		r := newCompilingRig(t)
		r.mustDeploy("t.lua", codeScript)
		for i := range extraScripts {
			r.mustDeploy(fmt.Sprintf("l%d.lua", i), largeScript(500))
		}
		r.call("t", "deep")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r.call("t", "deep")
		runtime.ReadMemStats(&after)
		return after.Mallocs - before.Mallocs
	}
	if withOneScript, withManyScripts := allocsPerOverflow(0), allocsPerOverflow(10); withManyScripts > withOneScript+1000 {
		t.Errorf("%d allocations, %d with more scripts", withOneScript, withManyScripts)
	}
}

// A Lua stack overflow must have no lasting effect. Afterwards, the state machine gives the same
// results, charges and digests as a copy that was restored from a snapshot.
func TestOverflowLeavesNoTrace(t *testing.T) {
	r := newCompilingRig(t)
	r.mustDeploy("t.lua", codeScript)
	r.expect("run", show(r.call("t", "run", 5)), "13 3 3 xxx")
	r.call("t", "deep")
	var dump bytes.Buffer
	v := r.m.Publish()
	defer v.Release()
	if err := v.Dump(&dump); err != nil {
		t.Fatal(err)
	}
	m, err := Restore(&dump, Options{})
	if err != nil {
		t.Fatal(err)
	}
	other := newCompilingRig(t)
	other.m, other.clock = m, r.clock
	charged := func(r *rig, method string) string {
		before := r.m.Charged()
		res := r.call("t", method, 2)
		return fmt.Sprintf("%s, %d steps, %d bytes", show(res), r.m.Charged().Steps-before.Steps, r.m.Charged().Bytes-before.Bytes)
	}
	for _, method := range []string{"run", "deep", "deep", "run"} {
		if a, b := charged(r, method), charged(other, method); a != b || r.m.Digest() != m.Digest() {
			t.Errorf("%s: %s, restored %s", method, a, b)
		}
	}
}

// A deploy is charged for compiling its scripts before the compiler runs, so one deploy can't
// compile an unlimited amount of code. The total size of all deployed scripts is limited as well.
func TestDeployIsCharged(t *testing.T) {
	effort.Long(t)
	r := newCompilingRig(t)
	deploy := func(name, source string) (steps uint64) {
		before := r.m.Charged().Steps
		r.mustDeploy(name, source)
		return r.m.Charged().Steps - before
	}
	if n := deploy("a.lua", largeScript(500)); n < 500*24*source.TokenSteps {
		t.Errorf("12,000 tokens are charged %d steps", n)
	}
	if n := deploy("b.lua", strings.Repeat("--\n", 80_000)); n < 100_000 {
		t.Errorf("240,000 bytes of comments are charged %d steps", n)
	}
	if n := deploy("c.lua", strings.Repeat("do local _ = 5e-324 end\n", 1000)); n < 400_000 {
		t.Errorf("1000 numerals that take long are charged %d steps", n)
	}
	var list []command.Script
	for i := range 10 {
		list = append(list, command.Script{Name: fmt.Sprintf("l%d.lua", i), Source: largeScript(1900)})
	}
	r.expect("too much at once", show(r.apply(command.AppendDeploy(nil, 0, 0, list))[0]), "budget: instruction limit reached")
	for i := range 40 {
		list = append(list, command.Script{Name: fmt.Sprintf("c%d.lua", i), Source: strings.Repeat(" ", 120_000)})
	}
	r.expect("too much in all", show(r.apply(command.AppendDeploy(nil, 0, 0, list[10:]))[0]),
		"bad_argument: scripts of 5100500 bytes together, at most 4194304 are allowed")
	if n := len(r.m.code.scripts); n != 3 {
		t.Errorf("%d scripts are there", n)
	}
}
