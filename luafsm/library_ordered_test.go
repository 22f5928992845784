package luafsm

import "testing"

func TestOrderedAccessNeedsVersion2(t *testing.T) {
	const source = `local T = object "t"
function T.replicated:types() return type(table.range), type(table["size"]), type(table.equal) end`
	for r, want := range map[*rig]string{newRigV1(t): "nil nil nil", newRig(t): "function function function"} {
		r.mustDeploy("t.lua", source)
		if got := show(r.call("t", "types")); got != want {
			t.Errorf("version %d: %s, want %s", r.m.Version(), got, want)
		}
	}
}

func TestRangeCostIsIndependentOfSize(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object "t"
function T.replicated:fill(from, to) for i = from, to do self["k" .. i] = i end end
function T.replicated:page() return table.size(self), table.range(self, {prefix = "k1", reverse = true})() end`)
	page := func(want string) uint64 {
		before := r.m.Charged().Steps
		if got := show(r.call("t", "page")); got != want {
			t.Errorf("page: %s, want %s", got, want)
		}
		return r.m.Charged().Steps - before
	}
	r.call("t", "fill", 1, 20)
	small := page("20 k19 19")
	r.call("t", "fill", 21, 20_000)
	if large := page("20000 k19999 19999"); large != small {
		t.Errorf("%d steps with 20 entries, %d with 20,000", small, large)
	}
}
