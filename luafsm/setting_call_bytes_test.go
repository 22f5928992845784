package luafsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func (r *rig) setVotersMemory(bytes float64) { r.set(command.DerivedQuota, bytes/4) }

func (r *rig) expectCallBytes(when string, want int64) {
	r.t.Helper()
	for _, m := range []*Machine{r.m, restored(r.t, r.m)} {
		if got := m.Memory().CallBytes; got != want {
			r.t.Errorf("%s: call_bytes is %d, want %d", when, got, want)
		}
	}
}

func TestCallBytesCannotOutgrowTheVoters(t *testing.T) {
	r := newRig(t)
	r.setVotersMemory(512 << 20)
	r.expectPart("too high a value", r.set("call_bytes", 128<<20+1), "bad_argument: setting call_bytes: the smallest voter has memory for at most 134217728")
	r.expectCallBytes("after the refusal", 32<<20)
	for _, s := range r.m.limits.infos(0) {
		if s.Name == "call_bytes" && s.Most != 128<<20 {
			t.Errorf("the listed maximum is %.0f, want %d", s.Most, 128<<20)
		}
	}
	r.set("call_bytes", 128<<20)
	r.expectCallBytes("at the advised value", 128<<20)
	r.setVotersMemory(2 << 30)
	r.set("call_bytes", 512<<20)
	r.expectCallBytes("with more memory", 512<<20)
}

// A query and a load advise no higher value than can be set.
func TestAdviceForCallBytesCanBeFollowed(t *testing.T) {
	r := newRig(t)
	r.setVotersMemory(128 << 20)
	r.set("call_bytes", 1<<16)
	r.mustDeploy("t.lua", `local T = object("t", {indexes = {rows = {by_n = {"n"}}}})
		function T:init() self.rows = {} end
		function T.query:large() for _ = 1, 9 do local s = ("x"):rep(2^20) end end`)
	query := func() string { return show(r.query(command.AppendQuery(nil, "t", "large", args()))) }
	load := func() string {
		plan := command.LoadPlan{Objects: slices.Repeat([]command.LoadObject{{Prototype: "t"}}, 10000)}
		return fmt.Sprint(r.m.loads.checkIndexes(plan))
	}
	r.expectPart("a query", query(), "or raise the setting call_bytes up to 8388608")
	r.expectPart("a load", load(), "or raise the setting call_bytes up to 8388608")
	r.set("call_bytes", 8388608)
	r.expectPart("a query at the maximum", query(), "or give the voters more memory")
	r.expectPart("a load at the maximum", load(), "or give the voters more memory")
}

func TestSmallerVoterLowersCallBytes(t *testing.T) {
	const allocate = `for _ = 1, 20 do local s = ("x"):rep(2^20) end`
	r := newRig(t)
	r.set("call_bytes", 1<<30)
	r.setVotersMemory(2 << 30)
	r.expectCallBytes("once the memory is known", 512<<20)
	r.set("call_bytes", 100<<20)
	r.setVotersMemory(512 << 20)
	r.expectCallBytes("while it fits", 100<<20)
	r.mustExec(allocate)
	r.setVotersMemory(192 << 20)
	r.expectCallBytes("with a smaller voter", 12<<20)
	r.expectPart("a large call", r.exec(allocate), "give the voters more memory")

	r = newRig(t)
	r.setVotersMemory(192 << 20)
	r.setVotersMemory(2 << 30)
	r.expectCallBytes("the default follows the memory", 64<<20)
}

func TestUpgradeKeepsHighCallBytes(t *testing.T) {
	r := rigAt(t, 15)
	r.set("call_bytes", 1<<30)
	r.setVotersMemory(256 << 20)
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	r.setVotersMemory(512 << 20)
	r.expectCallBytes("after the upgrade", 1<<30)
	r.set("call_bytes", 256<<20)
	r.expectCallBytes("lowered, but still too high", 256<<20)
	r.expectPart("raising it again", r.set("call_bytes", 257<<20), "bad_argument")
}
