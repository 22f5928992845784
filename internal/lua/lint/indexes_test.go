package lint

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A deploy must take along a file that replaces syncsh.text, but must not miss one.
func TestTextModuleIsOptional(t *testing.T) {
	script := command.Script{Name: "a.lua", Source: `local text, hash = require("syncsh.text"), require("syncsh.hash")`}
	got := Requires(script)
	if !slices.EqualFunc(got, []string{"syncsh.text"}, func(r Require, name string) bool { return r.Module == name && r.BuiltIn }) {
		t.Errorf("got the requirements %v, want only the built-in syncsh.text", got)
	}
	if missing := MissingModules([]command.Script{script}); len(missing) > 0 {
		t.Errorf("got %v, want no missing module", missing)
	}
}
