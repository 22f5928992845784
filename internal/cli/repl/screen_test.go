package repl

import (
	"strings"
	"testing"
)

// Output is written directly to the terminal unless a line is being edited. While one is, the write
// waits until readline is ready to redraw the prompt, and then goes through readline.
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
