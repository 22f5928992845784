package listdiff

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// listOf encodes numbers below 128, each of which is its own encoding.
func listOf(items []byte) command.Seen {
	return command.Seen{Value: append(codec.AppendArrayLen(nil, len(items)), items...)}
}

// The edits turn the old list into the new one, and are no more than were made, even if items repeat.
func TestRandomLists(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		kinds := 1 + r.IntN(100)
		before := make([]byte, r.IntN(45))
		for i := range before {
			before[i] = byte(r.IntN(kinds))
		}
		after := slices.Clone(before)
		steps := r.IntN(5)
		for range steps {
			if at := r.IntN(len(after) + 1); at < len(after) && r.IntN(2) == 0 {
				after = slices.Delete(after, at, at+1)
			} else {
				after = slices.Insert(after, at, byte(r.IntN(kinds)))
			}
		}
		edits, ok := Of(command.Changed{Old: listOf(before), New: listOf(after)})
		got := slices.Clone(before)
		for _, e := range slices.Backward(edits.First) {
			if e.Op == Remove && got[e.Position-1] == e.Value[0] {
				got = slices.Delete(got, e.Position-1, e.Position)
			}
		}
		for _, e := range edits.First {
			if e.Op == Insert {
				got = slices.Insert(got, e.Position-1, e.Value[0])
			}
		}
		if !ok || !slices.Equal(got, after) || len(edits.First) > steps {
			t.Fatalf("seed %d: %d steps have made %v of %v, but the edits %v make %v", seed, steps, after, before, edits.First, got)
		}
	}
}

// A window of readings moves on by one. No reading is unique, so none can anchor a comparison.
func TestWindowOfRepeatingItems(t *testing.T) {
	readings := make([]byte, 100_001)
	r := rand.New(rand.NewPCG(1, 0))
	for i := range readings {
		readings[i] = byte(r.IntN(50))
	}
	edits, _ := Of(command.Changed{Old: listOf(readings[:100_000]), New: listOf(readings[1:])})
	if edits.Removed != 1 || edits.Inserted != 1 {
		t.Errorf("%d items are removed and %d inserted, expected one each", edits.Removed, edits.Inserted)
	}
}

// Too many items differ to search for the fewest edits. Those that remain are still recognized.
func TestManyEdits(t *testing.T) {
	const length = 3 * shortestMax
	before := codec.AppendArrayLen(nil, 2*length)
	after := codec.AppendArrayLen(nil, length)
	for i := range int64(length) {
		before = codec.AppendInt(codec.AppendInt(before, i), -1)
		after = codec.AppendInt(after, i)
	}
	edits, _ := Of(command.Changed{Old: command.Seen{Value: before}, New: command.Seen{Value: after}})
	if edits.Removed != length || edits.Inserted != 0 || edits.First[1].Position != 4 {
		t.Errorf("%d items are removed and %d inserted, the second at %d; expected %d, 0 and 4", edits.Removed, edits.Inserted, edits.First[1].Position, length)
	}
}

func TestLimitsOfEdits(t *testing.T) {
	one := listOf([]byte{1})
	edits, _ := Of(command.Changed{Old: listOf(make([]byte, editsMax+4)), New: one})
	if len(edits.First) != editsMax || edits.LeftOut() != 5 {
		t.Errorf("%d edits are listed and %d left out, expected %d and 5", len(edits.First), edits.LeftOut(), editsMax)
	}
	for name, other := range map[string]command.Seen{
		"nil": {}, "an omitted value": {TooLarge: true}, "a number": {Value: []byte{1}}, "too many items": listOf(make([]byte, comparedItemsMax+1)),
	} {
		if _, ok := Of(command.Changed{Old: one, New: other}); ok {
			t.Errorf("a list was compared with %s", name)
		}
	}
}

// multiples encodes the first multiples of a number.
func multiples(length, of int) command.Seen {
	b := codec.AppendArrayLen(nil, length)
	for i := range length {
		b = codec.AppendInt(b, int64(i+1)*int64(of))
	}
	return command.Seen{Value: b}
}

func TestMemoryIsBounded(t *testing.T) {
	for _, length := range []int{365, 20_000} {
		c := command.Changed{Old: multiples(length, 1), New: multiples(length, -1)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		edits, _ := Of(c)
		runtime.ReadMemStats(&after)
		used := int(after.TotalAlloc - before.TotalAlloc)
		if most := Memory(len(c.Old.Value) + len(c.New.Value)); used > most || edits.Removed != length {
			t.Errorf("%d items: %d are removed, using %d bytes; want all, and at most %d", length, edits.Removed, used, most)
		}
	}
}

// Items repeat, and too many are inserted to search for the fewest edits.
func TestManyEditsOfRepeatingItems(t *testing.T) {
	const inserted = 2 * shortestMax
	before := slices.Repeat([]byte{1, 2, 3, 4, 5, 6, 2, 3, 4, 5, 6}, inserted)
	after := slices.Repeat([]byte{1, 2, 3, 4, 5, 6}, 2*inserted)
	edits, _ := Of(command.Changed{Old: listOf(before), New: listOf(after)})
	if edits.Removed != 0 || edits.Inserted != inserted {
		t.Errorf("%d items are removed and %d inserted, expected 0 and %d", edits.Removed, edits.Inserted, inserted)
	}
}
