package status

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/sleep"
)

// waitPause is the polling interval of --wait. Each poll queries every member.
const waitPause = 100 * time.Millisecond

// joinSeconds is how long --wait waits for a node with startup files to find the leader.
// After that the node is ignored, so that a partitioned node can't block the wait.
const joinSeconds = 10

// ErrNotHealthy is returned when --wait times out although the cluster has a leader.
var ErrNotHealthy = errors.New("not healthy")

// AwaitHealthy polls until the cluster accepts calls and can survive the given number of
// voter failures. Unreachable nodes are not an error until wait has elapsed.
//
// It calls tryNextNode after each fetch that did not end the wait.
func AwaitHealthy(ctx context.Context, wait time.Duration, tolerates int, fetch func(context.Context) (*client.Status, error), tryNextNode func()) (*client.Status, error) {
	within, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	missing, hasLeader := "no node has responded", false
	answered := false
	var failed *client.Error
	for {
		s, err := fetch(within)
		// On a timeout, keep the previous reason, which is more useful.
		switch code := client.CodeOf(err); {
		case err == nil && lacking(s, tolerates) == "":
			return s, nil
		case err == nil && (within.Err() == nil || !answered): // the deadline makes the members seem unresponsive
			missing = lacking(s, tolerates)
			hasLeader = s.Leader != ""
			answered = true
		case err == nil:
		case code.Retry() != command.Elsewhere:
			return nil, err
		case within.Err() == nil && errors.As(err, &failed):
			missing, hasLeader = failed.Message, false
		}
		// This node may be partitioned, unresponsive or not in a cluster yet, so try a
		// different one first next time.
		tryNextNode()
		sleep.For(within, waitPause)
		if ctx.Err() != nil {
			return nil, clierr.ErrInterrupted
		}
		if within.Err() != nil {
			err := fmt.Errorf("%w within %v: %s", ErrNotHealthy, wait, missing)
			if !hasLeader {
				err = &client.Error{Code: client.CodeNoLeader, Message: err.Error()}
			}
			return nil, err
		}
	}
}

// lacking returns the reason why --wait must keep waiting, or "" if there is none.
func lacking(s *client.Status, tolerates int) string {
	if s.Health == client.Unhealthy {
		return s.Why
	}
	for _, n := range s.Nodes {
		if n.Name == s.Leader && n.CatchingUp {
			return "the leader " + n.Name + " is catching up"
		}
		if n.Deploying && (n.Leader == s.Leader || n.UptimeSeconds < joinSeconds) {
			return n.Name + " is deploying its startup files"
		}
	}
	if s.ToleratesNow < min(s.Tolerates, tolerates) {
		return fmt.Sprintf("some voters are not connected to each other, so the cluster tolerates %d voter failures, but --tolerates is %d", s.ToleratesNow, tolerates)
	}
	if s.Tolerates < tolerates {
		return fmt.Sprintf("the cluster tolerates %d voter failures, but --tolerates is %d", s.Tolerates, tolerates)
	}
	return ""
}
