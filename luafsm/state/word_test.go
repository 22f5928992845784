package state

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// A word is the only reference to its value's data, which must survive a collection.
func TestWordsKeepTheirValues(t *testing.T) {
	table, function := NewStore().NewTable(0, 0), &lua.LFunction{}
	values := func() []lua.LValue {
		list := []lua.LValue{nil, lua.LNil, lua.LFalse, lua.LTrue, lua.LNumber(0), lua.LNumber(5e-324), lua.LString(""), lua.LString("a"), table, function}
		for i := range 1000 {
			list = append(list, lua.LNumber(i)+0.5, lua.LString(fmt.Sprint(i)))
		}
		return list
	}
	var words []word
	for _, v := range values() {
		words = append(words, wordOf(v))
	}
	runtime.GC()
	for i, want := range values() { // reuses whatever was freed
		if got := words[i].value(); got != want {
			t.Errorf("%#v came back as %#v", want, got)
		}
	}
}

func TestWordsOfDataAllocateNothing(t *testing.T) {
	for _, v := range []lua.LValue{nil, lua.LTrue, lua.LNumber(1e9), lua.LString("text"), NewStore().EmptyList()} {
		var w word
		if allocs := testing.AllocsPerRun(10, func() { w.swap(v) }); allocs > 0 {
			t.Errorf("%v allocations for %v", allocs, v)
		}
	}
}

// A table remembers its key in its parent, in one of two forms that depend on the key's length. A
// rollback must restore the key that a nested commit has changed.
func TestTablesUnderKeysOfAnyLength(t *testing.T) {
	lengths := []int{0, 1, int(longText) - 1, int(longText), int(longText) + 1, 1 << 16}
	for _, from := range lengths {
		for _, to := range lengths {
			s, x, _ := newFilledStore(0)
			sub, first, second := s.NewTable(0, 0), strings.Repeat("a", from), strings.Repeat("b", to)
			s.Begin()
			must(x.SetString(first, sub))
			must(s.Commit())
			s.Begin()
			s.Begin()
			must(x.SetString(first, nil))
			must(x.SetString(second, sub))
			must(s.Commit())
			moved := sub.place()
			s.Rollback()
			if moved != placeOf(stringKey(second)) || sub.place() != placeOf(stringKey(first)) {
				t.Errorf("moved from a key of %d bytes to one of %d: got %d, then %d", from, to, len(moved.s), len(sub.place().s))
			}
		}
	}
}
