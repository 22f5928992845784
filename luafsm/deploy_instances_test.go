package luafsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

func TestRootsAgainstMap(t *testing.T) {
	random, store := rand.New(rand.NewPCG(1, 2)), state.NewStore()
	r, want := newRoots(), map[string]*object{}
	for range 3000 {
		name, before := fmt.Sprint(random.IntN(400)), r
		was := want[name]
		r = r.clone()
		delete(want, name)
		if random.IntN(4) == 0 {
			r.remove(name)
		} else {
			want[name] = &object{name: name, table: store.NewTable(0, 0)}
			r.put(want[name])
		}
		if r.named(name) != want[name] || before.named(name) != was || (was != nil && (r.withTable(was.table) != nil || before.withTable(was.table) != was)) {
			t.Fatalf("object %s", name)
		}
	}
	if names := r.names(); len(names) != len(want) || !slices.IsSorted(names) {
		t.Errorf("%d names of %d objects", len(names), len(want))
	}
	if copied := len(r.clone().recent.byName); copied*copied > 8*len(want)+1000 {
		t.Errorf("a clone copies %d of %d objects", copied, len(want))
	}
}

func TestDeployReportFollowsPrototypes(t *testing.T) {
	for version, r := range map[int]*rig{1: newRigV1(t), 2: newRig(t)} {
		r.mustDeploy("t.lua", `object "t"`)
		for i := range 50 {
			r.apply(command.AppendCreate(nil, 0, 0, fmt.Sprintf("i%02d", i), "t"))
		}
		report := show(r.apply(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "t.lua", Source: `object("t", {version = 2})`}}))[0])
		lines, summary := strings.Count(report, "version 1 to 2"), strings.Contains(report, "40 more instances of t: version 1 to 2")
		if (version == 1 && lines != 51) || (version == 2 && (lines != listedMax+2 || !summary)) {
			t.Errorf("version %d: %s", version, report)
		}
	}
}

// An instance is an object that shares the methods of another object, its prototype. A deploy that
// changes a prototype must therefore check the instances too. Here the deploy must fail, because a
// new method has the same name as a field of an instance.
func TestDeployChecksInstancesOfChangedPrototype(t *testing.T) {
	r := newRig(t)
	const source = `local T = object "t" function T.replicated:mark() self.seen = true end `
	r.mustDeploy("t.lua", source)
	r.apply(command.AppendCreate(nil, 0, 0, "i", "t"), command.AppendCall(nil, 0, 0, "i", "mark", nil))
	res := r.apply(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "t.lua", Source: source + `function T.query:seen() end`}}))[0]
	if !strings.Contains(res.Message, "i has a field seen") {
		t.Errorf("a method hides the field of an instance: %s", show(res))
	}
}
