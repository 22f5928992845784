// Package sleep pauses a goroutine until a time has passed or its context is done.
package sleep

import (
	"context"
	"time"
)

// For waits for d, or until ctx is done. It reports whether ctx is still active.
func For(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
