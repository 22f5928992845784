package lualib

import (
	"fmt"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// patternItems lists the pieces from which randomPattern builds Lua patterns. Some combinations are
// malformed.
var patternItems = []string{"a", "b", ".", "%a", "%d", "[ab]", "[^a]", "[a-c1]", "(", ")", "()", "%1", "%b()", "1", " ", "%s", "%W", "$", "%(", "%)", "[%a]", "[^%d]"}

// randomPattern returns a random string to search in, and a random Lua pattern to search for.
func randomPattern(r *Rand) (subject, pattern string) {
	for n := r.Int(0, 8); n > 0; n-- {
		subject += string("aab1 ()c"[r.Int(0, 7)])
	}
	open := 0
	if r.Int(0, 4) == 0 {
		pattern = "^"
	}
	for n := r.Int(1, 5); n > 0; n-- {
		item := patternItems[r.Int(0, int64(len(patternItems)-1))]
		switch {
		case item == "(":
			open++
		case item == ")" && open == 0:
			continue
		case item == ")":
			open--
		}
		pattern += item
		if !strings.HasPrefix(item, "%b") && item != "(" && item != ")" && item != "()" && item != "%1" && item != "$" {
			pattern += []string{"", "", "*", "+", "-", "?"}[r.Int(0, 5)]
		}
	}
	return subject, pattern + strings.Repeat(")", open)
}

// TestPatternOracle compares Find with gopher-lua's string.find on random patterns. It skips
// patterns that either implementation rejects as malformed.
func TestPatternOracle(t *testing.T) {
	l := lua.NewState()
	defer l.Close()
	find := l.GetField(l.GetGlobal("string"), "find")
	r := NewRand(7)
	compared := 0
	for range 30000 {
		s, p := randomPattern(&r)
		m, ok, err := Find(&testMeter{}, s, p, 1, false)
		// Skip patterns that may have a back reference to a position capture. Such a reference
		// never matches in Lua 5.1, but gopher-lua treats it as an empty string.
		if err != nil || (strings.Contains(p, "()") && strings.Contains(p, "%1")) {
			continue
		}
		top := l.GetTop()
		if l.CallByParam(lua.P{Fn: find, NRet: lua.MultRet, Protect: true}, lua.LString(s), lua.LString(p)) != nil {
			continue
		}
		var want []string
		for i := top + 1; i <= l.GetTop(); i++ {
			want = append(want, l.Get(i).String())
		}
		l.SetTop(top)
		got := []string{"nil"}
		if ok {
			got = []string{fmt.Sprint(m.Start + 1), fmt.Sprint(m.End)}
			for _, c := range m.Captures {
				if c.IsPosition() {
					got = append(got, fmt.Sprint(c.Start+1))
				} else {
					got = append(got, c.Text(s))
				}
			}
		}
		compared++
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("find(%q, %q) = %q, gopher-lua has %q", s, p, got, want)
		}
	}
	t.Logf("%d cases compared", compared)
	if compared < 15000 {
		t.Errorf("only %d cases were compared", compared)
	}
}
