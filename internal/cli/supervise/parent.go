// Package supervise runs a node under a parent program or a service manager.
//
// The generated clients' LocalNode runs `syncsh node` and `syncsh web` as its children, with
// --supervised. Released clients rely on the lines that they print and on how they stop (parent.go).
// Processes that start the same node share it, even if they are of different releases (claim.go).
package supervise

import (
	"context"
	"encoding/json"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/sleep"
)

const (
	// parentPoll is how often a supervised command checks that its parent is alive.
	parentPoll = 200 * time.Millisecond
	// membersPoll is how often it looks for new members.
	membersPoll = time.Second
)

// UntilParentEnds returns a context that is cancelled when the parent process exits, or writes
// to or closes this process's input. The end of the input alone would not do, because the
// parent's forked children keep it open.
//
// It also detaches the process from a service manager, for which the parent is the service. The
// manager sends its signals to all of a service's processes at once, while the parent still needs
// this one for its last calls. And it would take this one's notifications for the parent's.
func UntilParentEnds(ctx context.Context) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT)
	os.Unsetenv("NOTIFY_SOCKET")
	ctx, cancel := context.WithCancel(ctx)
	parent := os.Getppid()
	go func() {
		defer cancel()
		_, _ = os.Stdin.Read(make([]byte, 1)) // every outcome means stop
	}()
	go func() {
		defer cancel()
		for os.Getppid() == parent && sleep.For(ctx, parentPoll) {
		}
	}()
	return ctx, cancel
}

// UntilSignalled returns a context that is cancelled by SIGINT or SIGTERM, unless the node is supervised.
func UntilSignalled(ctx context.Context, supervised bool) (context.Context, context.CancelFunc) {
	if supervised {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
}

// ReportMembers waits until the node has deployed its startup scripts, and then reports it to
// the standbys and the parent. It returns an error only if the deploy has failed.
func ReportMembers(ctx context.Context, n *service.Service, own *Claim) error {
	c, err := n.Client(ctx)
	if ctx.Err() != nil || err == service.ErrStopped {
		return nil
	} else if err != nil {
		return err
	}
	own.publish(func(h *holder) { h.Name, h.Addr = n.Node().Name(), n.Node().Addr() })
	printMembers(ctx, c, n.Node().Addr(), os.Getpid())
	return nil
}

// printMembers prints a node's process id and the members' addresses, its own first. It does so
// again whenever they change, until ctx is done.
func printMembers(ctx context.Context, c *client.Client, addr string, pid int) {
	var reported []string
	FollowMembers(ctx, c, func(members []client.Member) {
		addrs := []string{addr}
		for _, m := range members {
			if m.Addr != "" && !slices.Contains(addrs, m.Addr) {
				addrs = append(addrs, m.Addr)
			}
		}
		if !slices.Equal(addrs, reported) {
			reported = addrs
			NotifyParent(map[string]any{"members": addrs, "pid": pid})
		}
	})
}

// FollowMembers passes the members to each, at once and then periodically, until ctx is done.
// Asking also teaches c the addresses to which it can fail over.
func FollowMembers(ctx context.Context, c *client.Client, each func([]client.Member)) {
	for again := true; again; again = sleep.For(ctx, membersPoll) {
		if members, err := c.Members(ctx); err == nil {
			each(members)
		}
	}
}

// NotifyParent prints a line of JSON for the parent process.
func NotifyParent(line map[string]any) {
	_ = json.NewEncoder(os.Stdout).Encode(line) // if the parent has gone, UntilParentEnds notices
}
