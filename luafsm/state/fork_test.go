package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// A fork is a copy-on-write copy of a store. TestFork makes random writes to a fork and to the
// original store at the same time. Each must match its own model afterwards, which shows that
// neither sees the other's writes.
func TestFork(t *testing.T) {
	for seed := range uint64(100) {
		w := newModeledStore(seed)
		for range 30 {
			w.randomCall()
		}
		v := w.s.Publish()
		was := w.m.clone()
		s, view := v.Fork()
		forkedStore := &modeledStore{s: s, m: w.m.clone(), r: rand.New(rand.NewPCG(seed, 2))}
		done := make(chan error)
		// Write to the fork on this goroutine while the test writes to the original store, so that
		// the race detector catches any mutable data that the two share.
		go func() {
			s.Begin()
			for range 20 {
				forkedStore.randomWrite()
			}
			if err := s.Commit(); err != nil {
				done <- err
				return
			}
			done <- checkMatchesModel(view, s.Root(), forkedStore.m)
		}()
		for range 10 {
			w.randomCall()
		}
		if err := <-done; err != nil {
			t.Fatalf("seed %d: fork: %v", seed, err)
		}
		if err := checkMatchesModel(nil, w.s.Root(), w.m); err != nil {
			t.Fatalf("seed %d: store: %v", seed, err)
		}
		if err := checkMatchesModel(v, v.Root(), was); err != nil {
			t.Fatalf("seed %d: version: %v", seed, err)
		}
		v.Release()
	}
}

// TestForkCommit makes the same writes to a store and to a fork (a copy-on-write copy) of that
// store. In both, Commit must return the same error and send the same notifications to the
// observer.
func TestForkCommit(t *testing.T) {
	n := func(f float64) lua.LValue { return lua.LNumber(f) }
	for name, call := range map[string]func(s *Store, a *Table){
		"two places": func(s *Store, a *Table) { set(a, "again", tableAt(a, "p")) },
		"inside":     func(s *Store, a *Table) { set(tableAt(a, "p", "q"), "up", a) },
		"function":   func(s *Store, a *Table) { set(tableAt(a, "p"), "f", &lua.LFunction{}) },
		"moved":      func(s *Store, a *Table) { p := tableAt(a, "p"); set(a, "p", lua.LNil); set(a, "r", p) },
		"replaced":   func(s *Store, a *Table) { set(a, "p", n(1)) },
		"untouched":  func(s *Store, a *Table) { set(a, "p", tableAt(a, "p")) },
		"inserted": func(s *Store, a *Table) {
			must(tableAt(a, "list").Insert(1, n(7)))
			set(tableAt(a, "list", 3), "x", n(2))
		},
		"shifted": func(s *Store, a *Table) {
			_, err := tableAt(a, "list").Remove(1)
			must(err)
			set(tableAt(a, "list", 1), "x", n(3))
		},
		"sorted": func(s *Store, a *Table) {
			l := tableAt(a, "list")
			one, two := l.GetIndex(nil, 1), l.GetIndex(nil, 2)
			must(l.SetIndex(1, two))
			must(l.SetIndex(2, one))
		},
	} {
		g := newTreeFixture()
		g.Begin()
		set(g.a, "list", g.list(n(1), g.newTable("x", n(1)), g.newTable("x", n(5))))
		must(g.Commit())
		v := g.Publish()
		s, view := v.Fork()
		outcome := func(s *Store, view *Version) string {
			seen := &textObserver{version: view}
			s.Observe(seen)
			root, _ := TableOf(s.Root().GetString(nil, "a"))
			s.Begin()
			call(s, root)
			if err := s.Commit(); err != nil {
				return err.Error()
			}
			b, err := AppendValue(nil, view, s.Root(), Limits{Depth: DepthMax + 1})
			must(err)
			return fmt.Sprintf("%v\n%x\nwork %d slots %d moves %d bytes %d", seen.notifications, b, s.Work, s.Slots, s.Moves, s.Bytes)
		}
		forked := outcome(s, view)
		g.Work, g.Slots, g.Moves, g.Bytes = 0, 0, 0, 0
		if own := outcome(g.Store, nil); own != forked {
			t.Errorf("%s: fork\n%s\nstore\n%s", name, forked, own)
		}
		v.Release()
	}
}

// textObserver is an observer that records its notifications as text. It reads the changed values
// from the given version of the state.
type textObserver struct {
	version       *Version
	notifications []string
}

func (o *textObserver) Wants(string) bool { return true }

func (o *textObserver) Changed(path []lua.LValue, value lua.LValue) {
	b, err := AppendValue(nil, o.version, value, Limits{Depth: DepthMax + 1})
	must(err)
	o.notifications = append(o.notifications, fmt.Sprintf("%v=%x", path, b))
}
