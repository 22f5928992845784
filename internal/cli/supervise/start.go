package supervise

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/gossip"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/sleep"
)

// StopTimeout bounds the graceful shutdown of a node.
const StopTimeout = 10 * time.Second

// StartNode starts a node, once a predecessor that is still exiting has made way for it. A
// supervised node also waits for its port: a program can be restarted before its old node, which
// begins to stop only when the program has ended, is gone.
func StartNode(ctx context.Context, conf service.Config, supervised bool) (n *service.Service, err error) {
	for began, first := time.Now(), true; ; first = false {
		err = startup.RetryWhileLocked(ctx, startup.LockWaitMax,
			func() (err error) { n, err = service.Start(ctx, conf); return err },
			func(err error) { conf.Logger.Debug("waiting for the data directory", "why", err) })
		inUse := errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, gossip.ErrPortInUse)
		if !inUse || !supervised || time.Since(began) > StopTimeout {
			return n, err
		}
		if first {
			conf.Logger.Info("the port is in use; waiting for a previous node to stop", "addr", conf.Addr, "timeout", StopTimeout)
		}
		if !sleep.For(ctx, standbyPoll) {
			return nil, ctx.Err()
		}
	}
}
