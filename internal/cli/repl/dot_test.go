package repl

import "testing"

// The error of a dot-command must not point into the previous input, which .blame still takes as its default.
func TestDotCommandDoesNotQuoteThePreviousInput(t *testing.T) {
	c, _, _ := newTestConsole(t)
	if _, err := c.Lines(t.Context(), "x = 12345\n.stale"); err != nil {
		t.Fatal(err)
	}
	if c.source != "" {
		t.Errorf("an error would quote %q", c.source)
	}
	if got := c.Source(); got != "x = 12345" {
		t.Errorf("the last Lua input is %q, want the assignment", got)
	}
}
