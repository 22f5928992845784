package transfer

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

// An import remembers at most keysMax keys. When it reads one more, it must say once that it no
// longer checks new keys for repetitions.
func TestKeyLimitIsNoted(t *testing.T) {
	var notes []string
	options := &Options{Note: func(text string) { notes = append(notes, text) }, noted: map[string]bool{}}
	keys := newKeyLines()
	var args []byte
	for line := 1; line <= keysMax+2; line++ {
		args = codec.AppendUints(codec.AppendArrayLen(args[:0], 2), uint64(line), 0) // a new key, and a value
		keys.check(Row{line, args}, options)
	}
	want := []string{"keys that first occur in line 1000001 or later are not checked for repetitions"}
	if !slices.Equal(notes, want) {
		t.Errorf("notes %q, want %q", notes, want)
	}
}
