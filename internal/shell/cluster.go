package shell

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Cluster executes a session's requests. It is a client.Client, or a fake in tests.
type Cluster interface {
	// Do sends a request without waiting, and calls done exactly once, on any goroutine. A
	// timeout of 0 means the client's default. A failed or missing response is reported as
	// a *command.Error.
	Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error))
	// Exec sends a request and waits for the response. It retries failures that are known
	// to have had no effect.
	Exec(ctx context.Context, op wire.Op, mode wire.Mode, payload []byte) (command.Result, error)
}

// Stopped is implemented by a Cluster that serves a past state. The session's now() returns that
// state's time, so that client code and local methods agree with the queries.
type Stopped interface {
	StoppedAt() time.Time
}

// send is like c.Do, but retries failures that had no effect, such as those during an
// election. (A simulated cluster does its own retries.) The first attempt is sent before
// send returns, so consecutive requests arrive in order while there is a leader.
func (s *Session) send(ctx context.Context, c Cluster, op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	if s.conf.World != nil {
		c.Do(op, mode, timeout, payload, done)
		return
	}
	began := time.Now()
	c.Do(op, mode, timeout, payload, func(r command.Result, err error) {
		var failed *command.Error
		if !errors.As(err, &failed) || !failed.Code.Repeatable() || (failed.Code == command.CodeOverloaded && waitedLong(began, timeout)) {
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

// waitedLong reports whether a request has used up more of its timeout than one attempt does. If it
// was queued all that time, a retry would hardly succeed, and would run after later calls.
func waitedLong(began time.Time, timeout time.Duration) bool {
	return time.Since(began) >= cmp.Or(timeout, client.DefaultTimeout)*2/5
}
