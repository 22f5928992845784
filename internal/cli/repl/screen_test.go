package repl

import (
	"strings"
	"sync/atomic"
	"testing"
)

// TestScreen: what an input prints does not go through readline, which may still take the
// line for typed.
func TestScreen(t *testing.T) {
	var reading atomic.Bool
	var above, plain strings.Builder
	s := &screen{&reading, &above, &plain}
	s.Write([]byte("result")) // of a Builder
	reading.Store(true)
	s.Write([]byte("timer")) // as above
	if above.String() != "timer" || plain.String() != "result" {
		t.Errorf("%q above the line, %q without one", above.String(), plain.String())
	}
}
