package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A deploy that waits for its indexes has the code of an overload, but gets no warning.
func TestWaitingDeployIsNoOverload(t *testing.T) {
	var logged strings.Builder
	n := &Node{log: slog.New(slog.NewTextHandler(&logged, nil))}
	n.Overloaded(command.BuildingMessage("step 1"))
	n.Overloaded("too many requests")
	if got := logged.String(); strings.Contains(got, command.Building) || !strings.Contains(got, "too many requests") {
		t.Errorf("got %q, want a warning only about the requests", got)
	}
}
