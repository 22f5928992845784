package undo

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"
)

func TestLongSteps(t *testing.T) {
	runStories(t, []story{
		{"Ctrl-C ends a comparison", func(s *scene) {
			o := s.options(s.exec(`for i = 1, 20 do bank[i] = i end`))
			ctx, cancel := context.WithCancel(s.t.Context())
			defer cancel()
			u := newRun(ctx, s.client, o)
			s.must(u.startReplay(ctx))
			at, err := u.position(ctx)
			s.must(err)
			s.must(u.replayTo(ctx, at))
			cancel()
			if err := u.replay.Compare(); !errors.Is(err, context.Canceled) {
				s.t.Errorf("the comparison has ended with %v, expected the context's error", err)
			}
		}},
		{"a slow collection is not taken for a node that lags", func(s *scene) {
			ctx := s.t.Context()
			u := newRun(ctx, s.client, s.options(s.exec(`bank.x = 1`)))
			s.must(u.startReplay(ctx))
			time.Sleep(checkEvery)
			u.guard.free = func() int64 {
				time.Sleep(2 * lagMax)
				return math.MaxInt64
			}
			s.must(u.catchUp(ctx))
		}},
	})
}
