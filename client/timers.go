package client

import (
	"context"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// AllTimers is the id that selects every failed timer.
const AllTimers = 0

// Timers lists the timers that have failed.
func (c *Client) Timers(ctx context.Context) (TimerList, error) {
	res, err := c.Exec(ctx, wire.OpQuery, c.cfg.Mode, command.AppendListTimers(nil))
	if err != nil {
		return TimerList{}, err
	}
	return decodeOne(res, command.DecodeTimerList)
}

// RetryTimers reschedules the failed timer with the given id, or all of them for AllTimers.
// It returns the number rescheduled.
func (c *Client) RetryTimers(ctx context.Context, id uint64) (uint64, error) {
	return c.resolveTimers(ctx, command.RetryTimers, id)
}

// DiscardTimers deletes the failed timer with the given id, or all of them for AllTimers.
// It returns the number deleted.
func (c *Client) DiscardTimers(ctx context.Context, id uint64) (uint64, error) {
	return c.resolveTimers(ctx, command.DiscardTimers, id)
}

func (c *Client) resolveTimers(ctx context.Context, action command.TimerAction, id uint64) (uint64, error) {
	res, err := c.Exec(ctx, wire.OpPropose, c.cfg.Mode, command.AppendTimers(nil, action, id))
	if err != nil {
		return 0, err
	}
	return decodeOne(res, (*codec.Decoder).Uint)
}
