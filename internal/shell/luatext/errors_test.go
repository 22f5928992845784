package luatext

import (
	"errors"
	"strings"
	"testing"
)

func TestErrorText(t *testing.T) {
	for _, k := range []struct {
		text  string
		whole bool
		want  string
	}{
		{"short", false, "short"},
		{strings.Repeat("x", errorTextMax), false, strings.Repeat("x", errorTextMax)},
		{strings.Repeat("x", errorTextMax+1), false, strings.Repeat("x", errorTextMax) + "... (1 more bytes; use --json to see everything)"},
		{strings.Repeat("x", errorTextMax+1), true, strings.Repeat("x", errorTextMax+1)},
		{strings.Repeat("x", errorTextMax-1) + "\u20ac", false, strings.Repeat("x", errorTextMax-1) + "... (3 more bytes; use --json to see everything)"},
		{strings.Repeat("\x80", errorTextMax+5), false, strings.Repeat("\x80", errorTextMax) + "... (5 more bytes; use --json to see everything)"},
	} {
		if got := ErrorText(errors.New(k.text), k.whole); got != k.want {
			t.Errorf("%d bytes, whole %v: %d bytes, %q at the end", len(k.text), k.whole, len(got), got[max(0, len(got)-50):])
		}
	}
}
