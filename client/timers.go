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
	return execOne(ctx, c, wire.OpQuery, c.cfg.Mode, command.AppendListTimers(nil), command.DecodeTimerList)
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
	return execOne(ctx, c, wire.OpPropose, c.cfg.Mode, command.AppendTimers(nil, action, id), (*codec.Decoder).Uint)
}
