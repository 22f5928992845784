package sleep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, c := range []struct {
			d, takes time.Duration
			active   bool
		}{
			{0, 0, true},
			{time.Second, time.Second, true},
			{time.Hour, 2 * time.Second, false},
			{0, 0, false},
		} {
			began := time.Now()
			if active := For(ctx, c.d); active != c.active || time.Since(began) != c.takes {
				t.Errorf("For(%v) returned %v after %v, want %v after %v", c.d, active, time.Since(began), c.active, c.takes)
			}
		}
	})
}
