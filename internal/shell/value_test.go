package shell

import (
	"errors"
	"testing"
)

// The REPL asks for more lines only if the input ends too early. Input with any other syntax error
// counts as complete, so that the error is shown.
func TestComplete(t *testing.T) {
	for src, want := range map[string]bool{
		"counter:inc()": true, "for i = 1, 2 do": false, "f(": false, "x = {": false, "if a then b() end": true,
		"x = = 1": true, "[[long": false, "--[[ comment": false, `"abc`: true, "": true, "function f()": false, "1 +": false,
	} {
		_, err := new(Session).compileInput(src, "input", 1)
		if got := !errors.Is(err, ErrIncomplete); got != want {
			t.Errorf("%q: %v", src, got)
		}
	}
}
