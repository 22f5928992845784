package shell

import (
	"context"
	"errors"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Cluster is what a session asks of: a client.Client, or a fake in tests.
type Cluster interface {
	// Do sends one request and returns at once; done is called once, on any
	// goroutine. timeout 0 is the client's own. The error of an answer that is
	// not OK, or that never came, is a *command.Error.
	Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error))
	// Exec sends a request and waits, and tries again what certainly did not
	// happen.
	Exec(ctx context.Context, op wire.Op, mode wire.Mode, payload []byte) (command.Result, error)
}

// send is Do with further tries of what certainly did not happen, as during an
// election; the cluster of a World does that itself. The first try is sent
// before send returns, so requests that are sent one after the other arrive in
// that order while there is a leader.
func (s *Session) send(ctx context.Context, c Cluster, op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	if s.conf.World != nil {
		c.Do(op, mode, timeout, payload, done)
		return
	}
	began := time.Now()
	c.Do(op, mode, timeout, payload, func(r command.Result, err error) {
		var failed *command.Error
		if !errors.As(err, &failed) || !failed.Code.Repeatable() {
			done(r, err)
			return
		}
		go func() {
			ctx := ctx
			if timeout > 0 {
				limited, cancel := context.WithDeadline(ctx, began.Add(timeout))
				defer cancel()
				ctx = limited
			}
			if ctx.Err() != nil {
				done(r, err)
				return
			}
			done(c.Exec(ctx, op, mode, payload))
		}()
	})
}
