package scan

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A denial stays a denial, even in the middle of a table: starting over would not help.
func TestDeniedPage(t *testing.T) {
	denied := &command.Error{Code: command.CodeDenied, Message: "unknown user or wrong secret"}
	source := Source{Query: func([]byte, bool) (command.Result, error) { return command.Result{}, denied }}
	c := source.Open("kv")
	c.index = 7
	if _, err := c.Page(All(nil)); !errors.Is(err, denied) {
		t.Errorf("got %v", err)
	}
}
