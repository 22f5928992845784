package luafsm

import (
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const manyIndexesScript = `local D = object("data", {indexes = {
  rows = {a = {"a", unique = true}, b = {"b", unique = true}, ab = {"a", "b", unique = true}, ba = {"b", "a"}, tag = {"tags[]"}},
  other = {other = {"a", unique = true}}}})
function D:init() self.rows, self.other = {}, {} end`

// Saving memory changes neither the charges nor which duplicate is reported.
func TestLargeTrackerGivesTheSameResults(t *testing.T) {
	r, twin := newRig(t), newRig(t)
	r.mustDeploy("data.lua", manyIndexesScript)
	twin.mustDeploy("data.lua", manyIndexesScript)
	for _, c := range [][2]string{
		{`for i = 1, 9 do data.rows[i] = {a = i, b = i, tags = {i, ("x"):rep(300)}} end data.other = {{a = 1}} return "added"`, "added"},
		{`data.rows.x = {a = 10, b = 20} data.rows.y = {a = 1} data.rows.z = {b = 20}`, "unique index b"},
		{`data.rows["\0"] = {a = 10} data.rows[1].tags[2] = nil return "changed"`, "changed"},
		{`data.rows["\0"].a = 2`, "unique index a"},
	} {
		r.expectPart(c[0], show(applyToTwins(t, 0, r, twin, command.AppendExec(nil, c[0], args()))[0]), c[1])
	}
}

// Until its commit, a large call holds no more for the old entries of its rows than it is charged.
func TestLargeTrackerHoldsWhatItIsCharged(t *testing.T) {
	effort.Long(t)
	r := newRig(t)
	r.mustDeploy("data.lua", manyIndexesScript)
	r.set("deploy_instructions", 1e8)
	r.mustExec(`for i = 1, 20000 do data.rows[i] = {a = i, b = i, tags = {1, 2, 3, 4, 5, 6, 7, 8, 9}} end`)
	var heaps []int64
	r.m.prog.x.print = func(_, _ string) {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		heaps = append(heaps, int64(stats.HeapAlloc))
	}
	_, charged := r.applyCharged(command.AppendExec(nil, `print() for i = 1, 20000 do data.rows[i].a = i end print()`, args()))
	// The charge covers the new entries too, which the commit computes.
	if held := heaps[1] - heaps[0]; held > int64(charged.Bytes)*2/3 {
		t.Errorf("the call holds %d bytes, and is charged %d", held, charged.Bytes)
	}
}

// A deploy's trial holds a version that its host can't release, so that must not make a migration copy the indexes.
func TestTrialCopiesNoIndex(t *testing.T) {
	if *spilled {
		t.Skip("counts the copies of indexes that are in memory")
	}
	r := newRig(t)
	r.mustDeploy("data.lua", manyIndexesScript)
	r.mustExec(`for i = 1, 2000 do data.rows[i] = {a = i .. ("x"):rep(200), b = i} end`)
	migration := strings.Replace(manyIndexesScript, "{indexes", "{version = 2, indexes", 1) + `
function D:migrate()
  for i = 1, 2000, 10 do self.rows[i].a = i end
end`
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "data.lua", Source: migration}})
	copied := false
	r.m.opts.Pace = func() { copied = true }
	try := func() {
		for range 2 {
			if result := decodeResult(t, r.m.Try(deploy, r.clock, true).Result); result.Code != command.CodeOK {
				t.Fatal(show(result))
			}
		}
	}
	try()
	if err := checkIndexes(r.m); copied || err != nil {
		t.Errorf("the trial has copied the indexes: %v; their check: %v", copied, err)
	}
	for range 2 {
		defer r.m.Publish().Release()
		try()
	}
	if !copied {
		t.Error("the trial has copied nothing for a reader's version")
	}
}
