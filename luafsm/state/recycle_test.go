package state

import (
	"reflect"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// A Recycler must keep no value of the state alive, and must stay small however many tables a query creates.
func TestRecyclerIsEmptyAndBounded(t *testing.T) {
	s := NewStore()
	var r Recycler
	s.StartRecycling(&r)
	for length := range 1000 {
		list := s.NewTable(0, 0)
		for i := range length % 40 {
			if err := list.SetIndex(i+1, lua.LString("a value")); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.Recycle()

	bytes := 0
	for _, table := range r.tables.all {
		bytes += int(reflect.TypeFor[Table]().Size())
		if !reflect.ValueOf(table).Elem().IsZero() {
			t.Fatal("a recycled table is not zero")
		}
	}
	for room, contents := range r.contents {
		for _, c := range contents.all {
			c.prepare(0, nil, uint8(room))
			_, size := c.allocation()
			bytes += size
			for _, w := range c.vals()[:room] {
				if w != (word{}) {
					t.Fatalf("a recycled content with a room of %d has kept %v", room, w.value())
				}
			}
		}
	}
	if bytes == 0 || bytes > 64<<10 {
		t.Errorf("the recycler keeps %d bytes", bytes)
	}
}

// A query may create an empty section in its private store, and later queries read it.
func TestSectionsAreNotRecycled(t *testing.T) {
	s := NewStore()
	var r Recycler
	s.StartRecycling(&r)
	section := s.Section("indexes")
	s.Recycle()

	s.StartRecycling(&r)
	s.NewSequence([]lua.LValue{lua.LTrue})
	if n := section.Count(nil); n != 0 {
		t.Errorf("the section has %d entries", n)
	}
}
