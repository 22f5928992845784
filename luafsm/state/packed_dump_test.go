package state

import (
	"bytes"
	"math"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// Packing changes no byte of a dump, and no boundary of its chunks, for any kind of key or value.
func TestPackedScalarsDumpAlike(t *testing.T) {
	scalars := []lua.LValue{lua.LTrue, lua.LFalse}
	for _, n := range []float64{0, -1, -33, 200, -math.MaxInt16, math.MaxInt16 + 1, -math.MaxInt32, math.MaxInt32 + 1, 0.5, math.Inf(-1)} {
		scalars = append(scalars, lua.LNumber(n))
	}
	for _, length := range []int{0, 31, 32, packedText - 1, packedText, 256} {
		scalars = append(scalars, lua.LString(bytes.Repeat([]byte("x"), length)))
	}
	s, object := newObjectStore()
	s.Begin()
	for i := range 5000 {
		row := s.NewTable(0, 0)
		must(row.SetIndex(1, scalars[i%len(scalars)]))
		must(row.Set(scalars[i/len(scalars)%len(scalars)], scalars[i%len(scalars)]))
		must(object.SetIndex(i+1, row))
	}
	must(s.Commit())
	dump := func() []byte {
		v := s.Publish()
		defer v.Release()
		var b bytes.Buffer
		must(v.Dump(&b))
		return b.Bytes()
	}
	want, weight := dump(), s.Weight()
	for s.PackAhead(1) {
	}
	if s.Weight() >= weight || len(want) < 5*dumpChunk {
		t.Fatalf("the weight has gone from %d to %d, and the dump has %d bytes", weight, s.Weight(), len(want))
	}
	if !bytes.Equal(dump(), want) {
		t.Error("the dump of the packed state differs")
	}
}
