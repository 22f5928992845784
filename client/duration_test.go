package client

import (
	"strings"
	"testing"
	"time"
)

func TestDurationNeedsAUnit(t *testing.T) {
	second := time.Second
	for _, arg := range []any{second, &second, []any{second}, map[string]any{"ttl": second}} {
		if _, err := appendArgs(nil, []any{arg}); CodeOf(err) != CodeBadArgument || !strings.Contains(err.Error(), "pass d.Seconds()") {
			t.Errorf("%#v: got %v, want a refusal", arg, err)
		}
	}
	for _, arg := range []any{second.Seconds(), int64(second), struct{ Pause time.Duration }{second}, (*time.Duration)(nil), nil} {
		if _, err := appendArgs(nil, []any{arg}); err != nil {
			t.Errorf("%#v: %v", arg, err)
		}
	}
}
