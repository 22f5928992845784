package repl

import (
	"strings"
	"testing"
)

// Normally, output is written directly to the terminal. While the user is editing a line, output
// must go through readline instead, so that the prompt is redrawn. The write blocks until readline
// is ready for that.
func TestScreen(t *testing.T) {
	var above, plain strings.Builder
	polls := 0
	s := &screenWriter{&screen{redraws: func() bool {
		if above.Len() > 0 {
			t.Error("wrote before readline would redraw the prompt")
		}
		polls++
		return polls == 3
	}}, &above, &plain}
	s.Write([]byte("result"))
	s.beginLine()
	s.Write([]byte("timer"))
	if above.String() != "timer" || plain.String() != "result" || polls != 3 {
		t.Errorf("%q above the line after %d polls, %q without one", &above, polls, &plain)
	}
}
