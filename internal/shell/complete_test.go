package shell

import (
	"slices"
	"strings"
	"testing"
)

func TestCompletionKnowsLongStringsAndComments(t *testing.T) {
	s, cluster, _ := inventorySession(t, nil)
	for before, want := range map[string]bool{
		`lock:acquire(--[[ name ) ]] `: true,
		`lock:acquire([=[ ) ]=], `:     true,
		"-- why\nlock:acquire(":        true,
		`x = [=[ lock:acquire(`:        false,
		`lock:acquire( -- why`:         false,
	} {
		if _, _, got := OpenCall(s.Description(), before); got != want {
			t.Errorf("%q: got an open call: %v, want %v", before, got, want)
		}
	}
	for before, want := range map[string]bool{`f([=[ it's ]=], lo`: true, `--[[ it's ]] lo`: true, `--[[ lo`: false, `x = [=[ lo`: false} {
		_, candidates := Completer{Session: s, Cluster: cluster}.Candidates(before)
		if got := slices.Contains(candidates, "lock"); got != want {
			t.Errorf("%q: lock is offered: %v, want %v", before, got, want)
		}
	}
}

// After an index or a call, only the fields of that value are offered.
func TestCompletionAfterIndex(t *testing.T) {
	s, cluster, input := inventorySession(t, nil)
	input(`local rows = {{state = 1}, ["a b"] = {{street = 2}}, [-1] = {step = 3}} who = 1`)
	for before, want := range map[string]string{
		`inv.rows[7].`:            "note who",
		`print(inv.rows[ 7 ].w`:   "who",
		`inv["small"].n`:          "name",
		`inv["rows"][7]["w`:       `who"`,
		`rows[1].st`:              "state",
		`rows["a b"][1].st`:       "street",
		`rows[-1].st`:             "step",
		`inv.rows[1].who .. stri`: "string",
		`::again:: stri`:          "string",
		`::again:: rows[1].st`:    "state",

		`inv.rows[7].st`:     "",
		`inv.rows[7]:st`:     "",
		`inv.rows[9999].st`:  "",
		`inv[small].n`:       "",
		`inv.rows[#rows].w`:  "",
		`inv:last().st`:      "",
		`("x"):st`:           "",
		`rows[1].inv.sm`:     "",
		`f().inv.small["n`:   "",
		`f().inv.rows[1].wh`: "",
		`].st`:               "",
	} {
		word, candidates := Completer{Session: s, Cluster: cluster}.Candidates(before)
		candidates = slices.DeleteFunc(candidates, func(c string) bool { return !strings.HasPrefix(c, word) })
		slices.Sort(candidates)
		if got := strings.Join(slices.Compact(candidates), " "); got != want {
			t.Errorf("%s: got %q, want %q", before, got, want)
		}
	}
}
