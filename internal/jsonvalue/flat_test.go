package jsonvalue

import (
	"math/rand/v2"
	"reflect"
	"testing"
)

// If the fast path for flat arrays accepts an input, the general parser gives the same result. The
// test adds a leading space to force the use of the general parser.
func TestParseFlatAgrees(t *testing.T) {
	pieces := []string{`"a"`, `""`, `"`, `"é"`, `"a,]"`, `"\n"`, "\"\n\"", `"\"`, "0", "7", "00", "-", ".5", "e1", "999999999999999", "9007199254740993", " ", "]", "[", ",", ""}
	r, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 200_000 {
		text := "["
		for range r.IntN(4) {
			text += pieces[r.IntN(len(pieces))] + []string{",", ",", ""}[r.IntN(3)]
		}
		text += pieces[r.IntN(len(pieces))] + []string{"]", "]", ""}[r.IntN(3)]
		if got := parseFlat([]byte(text)); got != nil {
			accepted++
			if want, err := Parse([]byte(" " + text)); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: got %#v, want %#v, %v", text, got, want, err)
			}
		}
	}
	if accepted < 5000 {
		t.Errorf("only %d inputs took the fast path", accepted)
	}
}
