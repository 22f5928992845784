package scan

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A node before 0.3 denies a query that it does not know, so callers must fall back. But the
// denial may be real, and the message must not blame the node.
func TestDeniedPage(t *testing.T) {
	denied := &command.Error{Code: command.CodeDenied, Message: "unknown user or wrong secret"}
	source := Source{Query: func([]byte, bool) (command.Result, error) { return command.Result{}, denied }}
	_, err := source.Open("kv").Page(All(nil))
	if !errors.Is(err, ErrUnsupported) || !errors.Is(err, denied) || err.Error() != denied.Error() {
		t.Errorf("got %v", err)
	}
}
