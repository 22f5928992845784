package state

import (
	"errors"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// A search through all the places that a table has had takes quadratic time. The caller can end it after each place.
func TestFollowerPaysBeforeSearching(t *testing.T) {
	const moves = 100
	s := NewStore()
	s.Begin()
	object, list, moved := s.NewTable(0, 0), s.NewTable(0, 0), s.NewTable(0, 0)
	f := s.Follow(func(t *Table) string { return map[*Table]string{object: "o"}[t] })
	errs := []error{object.SetString("list", list), list.SetIndex(1, s.NewTable(0, 0))}
	for range moves {
		errs = append(errs, list.Insert(1, moved))
		_, err := list.Remove(1)
		errs = append(errs, err)
	}
	if err := errors.Join(append(errs, moved.SetString("n", lua.LTrue))...); err != nil {
		t.Fatal(err)
	}
	total, largest := 0, 0
	f.Work = 0
	f.Pay = func() {
		total += f.Work
		largest = max(largest, f.Work)
		f.Work = 0
	}
	f.Check(func(Inspector, string, PlacedWrite) bool { return true })
	if total < moves*moves || largest > 3*moves {
		t.Errorf("paid %d in all and at most %d at once, want at least %d and at most %d", total, largest, moves*moves, 3*moves)
	}
}
