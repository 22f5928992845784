package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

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

// rigBeforeCounts returns a machine at the last version that lacks table.range_size.
func rigBeforeCounts(t *testing.T) *rig {
	r := newRigV1(t)
	r.mustApply(command.AppendUpgrade(nil, 10))
	return r
}

func TestCountsAndOffsetsNeedVersion11(t *testing.T) {
	r := rigBeforeCounts(t)
	r.expect("range_size", r.exec("return type(table.range_size)"), "nil")
	const want = "unknown option; the options are from, to, prefix and reverse)"
	if got := r.exec("table.range({}, {offset = 1})"); !strings.Contains(got, want) {
		t.Errorf("offset: got %q, want %q", got, want)
	}
}

// For every combination of options, a count and an offset agree with the plain range. The key "b" is the
// first one beyond the prefix "a", and a table as a key is in no range.
func TestCountsAndOffsetsAgreeWithARange(t *testing.T) {
	r := newRig(t)
	r.expect("combinations", r.exec(`
local t = {1, 2, 3, [false] = 0, [-1] = 0, [1.5] = 0, [9] = 0, a = 0, ab = 0, b = 0, c = 0, [{}] = 0}
local bounds, prefixes, checked = {false, 1.5, 2, "a", "aa", "b", "z"}, {"", "a", "x"}, 0
local function check(options)
  local keys = {}
  for k in table.range(t, options) do keys[#keys + 1] = k end
  for offset = 0, #keys + 2 do
    options.offset = offset
    assert(table.range_size(t, options) == math.max(#keys - offset, 0), json.encode(options))
    assert(table.range(t, options)() == keys[offset + 1], json.encode(options))
  end
  checked = checked + 1
end
for from = 0, #bounds do
  for to = 0, #bounds do
    for prefix = 0, #prefixes do
      check{from = bounds[from], to = bounds[to], prefix = prefixes[prefix]}
      check{from = bounds[from], to = bounds[to], prefix = prefixes[prefix], reverse = true}
    end
  end
end
return checked`), "512")
	r.expect("a huge offset", r.exec("return table.range({1}, {offset = 2^60})()"), "nil")
	for _, offset := range []string{"-1", "0.5", "0/0", `"1"`} {
		if got := r.exec("table.range({}, {offset = " + offset + "})"); !strings.Contains(got, "must be a non-negative integer") {
			t.Errorf("offset %s: got %q, want a refusal", offset, got)
		}
	}
}

// The charges are replicated, so they depend neither on a table's size nor on its shape, which a restore changes.
func TestCountAndOffsetHaveFixedCharges(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object "t"
function T.replicated:fill(n) for i = 1, n do self["k" .. i] = i end end
function T.replicated:count() table.range_size(self, {prefix = "k"}) end
function T.replicated:skip(n) table.range(self, {offset = n}) end`)
	empty := r.steps("t", "count")
	for _, size := range []int{5, 5000} {
		r.call("t", "fill", size)
		for range 2 {
			if got := r.steps("t", "count"); got != empty {
				t.Errorf("counting %d entries takes %d steps, want %d", size, got, empty)
			}
			if got := r.steps("t", "skip", size-1) - r.steps("t", "skip", 0); got != 64 {
				t.Errorf("skipping %d entries takes %d steps, want 64", size-1, got)
			}
			r.m = restored(t, r.m)
		}
	}
}
