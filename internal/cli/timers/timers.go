// Package timers lists and retries a cluster's failed timers, however many there are.
package timers

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// retriesInFlight lets many retries share one write to the log.
const retriesInFlight = 256

// FailedOf returns all the failed timers of an object.
func FailedOf(ctx context.Context, c *client.Client, object string) ([]client.FailedTimer, error) {
	return listAfter(ctx, c, 0, func(t client.FailedTimer) bool { return t.Object == object })
}

// Holds returns the holds of some objects, given their sorted names.
func Holds(ctx context.Context, c *client.Client, objects []string) ([]client.FailedTimer, error) {
	return listAfter(ctx, c, command.DeadlineIDs, func(t client.FailedTimer) bool {
		_, named := slices.BinarySearch(objects, t.Object)
		return named && t.IsHold()
	})
}

// listAfter reads the failed timers with ids above after in pages, and returns those that are wanted.
func listAfter(ctx context.Context, c *client.Client, after uint64, wanted func(client.FailedTimer) bool) ([]client.FailedTimer, error) {
	timers := []client.FailedTimer{}
	for {
		res, err := c.Exec(ctx, client.OpQuery, client.Linearizable, command.AppendListTimersAfter(nil, after))
		if err != nil {
			return nil, err
		}
		values := codec.NewDecoder(res.Values)
		if _, err := values.ArrayLen(); err != nil {
			return nil, err
		}
		page, err := command.DecodeTimerList(&values)
		if err != nil || len(page.Timers) == 0 {
			return timers, err
		}
		for _, t := range page.Timers {
			if wanted(t) {
				timers = append(timers, t)
			}
			after = t.ID
		}
	}
}

// Retry retries the given timers. It is no error if one has been resolved meanwhile.
func Retry(ctx context.Context, c *client.Client, timers []client.FailedTimer) error {
	for batch := range slices.Chunk(timers, retriesInFlight) {
		errs := make([]error, len(batch))
		var retries sync.WaitGroup
		for i, t := range batch {
			retries.Go(func() {
				if _, err := c.RetryTimers(ctx, t.ID); client.CodeOf(err) != client.CodeNotFound {
					errs[i] = err
				}
			})
		}
		retries.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}
