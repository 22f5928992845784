package luafsm

import (
	"strings"
	"testing"
)

const findScript = `local T = object "t"
function T.replicated:find(s, text, from, plain) s:find(text, from, plain) end
function T.replicated:lines(s)
  local count, at = 0, s:find("\n", 1, true)
  while at do count, at = count + 1, s:find("\n", at + 1, true) end
  return count
end`

// A literal search is charged one instruction for 8 bytes: up to the end of its match, or in version 14
// for the whole rest of the text.
func TestChargeOfPlainFind(t *testing.T) {
	text := strings.Repeat("a", 799) + "b" + strings.Repeat("a", 7200)
	for _, c := range []struct {
		name, sought string
		from         int
		plain        bool
		now, before  int // instructions on top of those of a search from the end
	}{
		{"an early match", "b", 1, true, 100, 1000},
		{"a pattern without special characters", "b", 1, false, 100, 1000},
		{"from the middle", "b", 401, true, 50, 950},
		{"no match", "c", 1, true, 1000, 1000},
	} {
		for version, want := range map[int]int{14: c.before, 15: c.now} {
			r := rigAt(t, version)
			r.mustDeploy("t.lua", findScript)
			if got := r.steps("t", "find", text, c.sought, c.from, c.plain) - r.steps("t", "find", text, c.sought, len(text)+1, c.plain); got != want {
				t.Errorf("%s, in version %d: %d instructions, want %d", c.name, version, got, want)
			}
		}
	}
}

func TestSplittingLinesFitsTheBudget(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", findScript)
	r.expect("lines", show(r.call("t", "lines", strings.Repeat("GET /shop/items?id=1234 200 0.125 anna\n", 20_000))), "20000")
}
