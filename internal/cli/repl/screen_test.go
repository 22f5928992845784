package repl

import (
	"strings"
	"testing"
)

// Normally, output is written directly to the terminal. While the user is editing a line, output
// must go through readline instead, which prints it above the line and redraws the prompt. Such a
// write must wait until readline is ready to redraw. Here, readline becomes ready on the third
// poll.
func TestScreen(t *testing.T) {
	var viaReadline, direct strings.Builder
	polls := 0
	s := &screenWriter{&screen{redraws: func() bool {
		if viaReadline.Len() > 0 {
			t.Error("wrote before readline would redraw the prompt")
		}
		polls++
		return polls == 3
	}}, &viaReadline, &direct}
	s.Write([]byte("result"))
	s.beginLine()
	s.Write([]byte("timer"))
	if viaReadline.String() != "timer" || direct.String() != "result" || polls != 3 {
		t.Errorf("%q above the line after %d polls, %q without one", &viaReadline, polls, &direct)
	}
}
