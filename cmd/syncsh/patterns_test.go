package main

import (
	"testing"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// Most patterns are compiled at their first use, where an invalid one would panic in front of a user.
func TestEveryPatternCompiles(t *testing.T) {
	if lazyregexp.CompileAll() == 0 {
		t.Error("the command declares no lazy pattern; expected those of all its packages")
	}
}
