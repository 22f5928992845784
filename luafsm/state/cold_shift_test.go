package state

import (
	"math"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// Pricing a shift copies each cold value. The collector must get the time to free those copies.
func TestPricingAColdShiftIsPaced(t *testing.T) {
	const values, valueBytes = 4096, 1024
	s := NewStore()
	s.Begin()
	list := s.Section("list")
	for i := 1; i <= values; i++ {
		if err := list.SetIndex(i, lua.LString(strings.Repeat("x", valueBytes))); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Commit(); err != nil {
		t.Fatal(err)
	}
	s.Begin()
	defer s.Rollback()
	paced := 0
	s.Pace = func() { paced++ }
	s.Reach = func(int) {}
	s.Copied = func(int) bool { return true }
	list.Rehash(1, math.MaxUint64)
	if want := values * valueBytes / pacedCopyBytes; paced < want {
		t.Errorf("Pace was called %d times, want at least %d", paced, want)
	}
}
