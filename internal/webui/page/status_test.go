package page

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/top"
)

// The attempts that fail during a failover are counted, but not listed as failed calls.
func TestErrorsLeaveOutRetriedAttempts(t *testing.T) {
	view := new(top.View)
	for _, code := range []string{"no_leader", "script", "timeout", "closed", "session", "denied", "overloaded", "not_found"} {
		view.Failed = append(view.Failed, top.Sample{Code: code})
	}
	s := statusOf(view, "")
	var listed []string
	for _, failure := range s.Errors {
		listed = append(listed, failure.Code)
	}
	if want := []string{"script", "denied", "not_found"}; !slices.Equal(listed, want) || s.Retried != 5 {
		t.Errorf("got %v and %d retried, want %v and 5", listed, s.Retried, want)
	}
}
