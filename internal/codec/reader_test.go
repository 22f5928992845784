package codec

import (
	"errors"
	"testing"
)

// A Reader keeps its first error and reads nothing after it. Here a list declares 1000 values, but
// its third value is invalid. The Reader must do no work for the remaining values.
func TestReaderStopsAtFirstError(t *testing.T) {
	b := AppendArrayLen(nil, 1000)
	b = AppendString(AppendUints(b, 1, 2), "no number")
	b = append(b, make([]byte, 1000)...)
	r, calls := NewReader(b), 0
	list := List(&r, func(r *Reader) uint64 {
		calls++
		return r.Uint()
	})
	if list != nil || calls != 3 || !errors.Is(r.Err(), ErrType) {
		t.Errorf("%v after %d values: %v", list, calls, r.Err())
	}
	r.Refuse(ErrRange)
	if !errors.Is(r.End(), ErrType) {
		t.Errorf("the first error was replaced: %v", r.End())
	}
}
