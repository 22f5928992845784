package undo

import (
	"context"
	"errors"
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
			s.must(u.startReplay(ctx, u.Request))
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
			s.must(u.startReplay(ctx, u.Request))
			u.guard.interrupted = func() error { // unlike free, it is part of every check
				time.Sleep(2 * lagMax)
				return nil
			}
			s.must(u.catchUp(ctx))
		}},
	})
}
