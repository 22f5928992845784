package client

import (
	"context"
	"errors"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/progress"
	"github.com/syncsh/syncsh/internal/wire"
)

// building returns err if it asks to repeat a request until its indexes are built, and otherwise nil.
func building(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok && command.IsBuilding(e) {
		return e
	}
	return nil
}

// awaitIndexes repeats a deploy whose first attempt has found its indexes unfinished.
//
// The cluster fails a waiting deploy that a later one overtakes, but forgets that after a minute. So the further
// attempts are also conditional on the sources that the first one found.
func (c *Client) awaitIndexes(ctx context.Context, op Op, mode Mode, payload []byte, first *Error) (Result, error) {
	deploy, _ := command.Decode(payload) // the cluster has read it
	conditional, ok := command.AppendConditional(nil, deploy.Scripts, first.Value)
	if !ok || op != wire.OpDeploy || deploy.Kind != command.Deploy || deploy.In {
		return c.repeatWhileBuilding(ctx, op, mode, payload, first)
	}
	res, err := c.repeatWhileBuilding(ctx, op, mode, conditional, first)
	if errors.Is(err, ErrConflict) { // it is none if the other deploy had the same scripts
		if same, failed := c.execTimed(ctx, op, mode, command.AppendReplace(nil, deploy.Scripts, deploy.Scripts)); failed == nil {
			return same, nil
		}
	}
	return res, err
}

// repeatWhileBuilding gives up once the build has not advanced for Config.Timeout.
func (c *Client) repeatWhileBuilding(ctx context.Context, op Op, mode Mode, payload []byte, last *Error) (Result, error) {
	var backoff Backoff
	for advanced := time.Now(); time.Since(advanced) < c.cfg.Timeout; {
		progress.Report(ctx, command.BuildProgress(last.Message))
		if !c.pause(ctx, jitter(backoff.Next())) {
			break
		}
		res, err := c.execTimed(ctx, op, mode, payload)
		next := building(err)
		if next == nil {
			return res, withConflict(err)
		}
		if next.Message != last.Message {
			advanced = time.Now()
		}
		last = next
	}
	stalled := building(Result{Code: last.Code, Message: last.Message}.Err())
	stalled.Cause = ctx.Err()
	return Result{}, stalled
}
