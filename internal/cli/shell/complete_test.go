package shell

import (
	"slices"
	"testing"
)

func TestCompletionKnowsLongStringsAndComments(t *testing.T) {
	s, cluster, _ := inventorySession(t, false, nil)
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
