//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// tailsInterval is the time from one write to the next. Each write is accompanied by a read.
	tailsInterval = time.Millisecond
	// quietTime is how long a round measures the load without an event.
	quietTime = 4 * time.Second
	// A round fills the log with logBytesPerRecord, in calls of logCallBytes. With a million records, that
	// takes more than two files of the full size.
	logBytesPerRecord = 160
	logCallBytes      = 250_000
	logCallInterval   = 10 * time.Millisecond
	// deletionTime is how long a round waits for the deletions that follow a snapshot.
	deletionTime = 300 * time.Millisecond
)

// An event is something that a server does while it serves a steady load.
type event string

const (
	noEvent     event = "nothing else"
	snapshotted event = "a snapshot"
	backedUp    event = "a backup"
	logFilled   event = "large calls that fill log files"
	logDeleted  event = "snapshots that delete those files"
)

var events = []event{noEvent, snapshotted, backedUp, logFilled, logDeleted}

// tails holds the latencies of one system's writes, in milliseconds.
type tails map[event][]float64

// measureTails gives one syncsh node and Redis a steady load of writes and reads, during each event.
func (t *testbed) measureTails(r *report) error {
	servers, err := t.startRecords(datasets[0], "tails")
	if err != nil {
		return err
	}
	results := map[system]tails{}
	for _, s := range servers {
		if err := errors.Join(t.fill(s), s.deleteLog(t.ctx)); err != nil {
			return fmt.Errorf("%s: %w", s.system, err)
		}
		results[s.system] = tails{}
	}
	for round := range t.rounds {
		for _, s := range inTurns(servers, round) {
			if err := t.tailsRound(s, results[s.system]); err != nil {
				return fmt.Errorf("%s: %w", s.system, err)
			}
		}
	}
	for _, s := range servers {
		if err := t.checkAndStop(s); err != nil {
			return fmt.Errorf("%s: %w", s.system, err)
		}
	}
	r.tails = results
	return t.addSingleVersions(r)
}

// tailsRound adds the latencies during each event. Writes, reads and events have a connection each.
func (t *testbed) tailsRound(s *recordsServer, into tails) error {
	writer, err := s.another(t.ctx)
	if err != nil {
		return err
	}
	defer writer.close()
	reader, err := s.another(t.ctx)
	if err != nil {
		return err
	}
	defer reader.close()
	write := func(ctx context.Context) error { return writer.increment(ctx, rand.N(s.records)) }
	read := func(ctx context.Context) error {
		i := rand.N(s.records)
		_, err := reader.sum(ctx, i, i+1)
		return err
	}
	for _, e := range events {
		cause := t.causeOf(e, s)
		if cause == nil {
			continue
		}
		t.awaitIdle()
		latencies, err := steadyLoad(t.ctx, write, read, cause)
		if err != nil {
			return fmt.Errorf("during %s: %w", e, err)
		}
		s.updates += len(latencies)
		into[e] = append(into[e], latencies...)
	}
	return nil
}

// causeOf returns a function that causes an event and waits for its end, or nil if the server has no such event.
func (t *testbed) causeOf(e event, s *recordsServer) func(context.Context) error {
	switch e {
	case snapshotted:
		return s.snapshot
	case backedUp:
		return s.backup
	case logFilled:
		if node, ok := s.recordStore.(*syncshRecords); ok { // Redis appends to one file
			return func(ctx context.Context) error { return node.fillLog(ctx, s.records*logBytesPerRecord) }
		}
		return nil
	case logDeleted:
		if _, ok := s.recordStore.(*syncshRecords); ok {
			return s.deleteLog
		}
		return nil
	}
	return func(context.Context) error {
		time.Sleep(min(t.duration, quietTime))
		return nil
	}
}

// deleteLog makes the server delete its log files, so that no later event is blamed for that. It takes two
// different snapshots, because a node keeps the log since the one before the newest.
func (s *recordsServer) deleteLog(ctx context.Context) error {
	for range 2 {
		if err := errors.Join(s.increment(ctx, 0), s.snapshot(ctx)); err != nil {
			return err
		}
		s.updates++
	}
	time.Sleep(deletionTime)
	return nil
}

// steadyLoad starts writes and reads on schedule, whether or not earlier ones have ended, for as long as
// cause runs. It returns the latencies of the writes in milliseconds.
func steadyLoad(ctx context.Context, write, read, cause func(context.Context) error) ([]float64, error) {
	var mu sync.Mutex
	var latencies []float64
	g, ctx := errgroup.WithContext(ctx)
	ended := make(chan struct{})
	g.Go(func() error {
		defer close(ended)
		return cause(ctx)
	})
	for due := time.Now(); ; {
		g.Go(func() error { return read(ctx) })
		g.Go(func() error {
			sent := time.Now()
			err := write(ctx)
			took := time.Since(sent)
			mu.Lock()
			defer mu.Unlock()
			latencies = append(latencies, 1e3*took.Seconds())
			return err
		})
		due = due.Add(tailsInterval)
		select {
		case <-time.After(time.Until(due)):
		case <-ended:
			err := g.Wait()
			return latencies, err
		}
	}
}

// fillLog logs the given number of bytes at a modest rate, without changing the state.
func (s *syncshRecords) fillLog(ctx context.Context, bytes int) error {
	text := strings.Repeat("x", logCallBytes)
	for ; bytes > 0; bytes -= logCallBytes {
		if _, err := s.c.Call(ctx, s.object, "ignore", text); err != nil {
			return err
		}
		time.Sleep(logCallInterval)
	}
	return nil
}

// backup writes a new file each time, because deleting a large one would stall the disk.
func (s *syncshRecords) backup(context.Context) error {
	s.backups++
	file := s.t.path(fmt.Sprintf("backup-%d.snap", s.backups))
	_, err := s.t.output(s.t.syncsh, "backup", file, "-c", s.addr, "--timeout", timeout.String())
	return err
}

func (s *redisRecords) backup(ctx context.Context) error {
	return s.inBackground(ctx, s.c.B().Bgsave().Build())
}

func p99(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)*99/100] }

// writeTails gives neither a ratio nor the slowest write, which a single stall of the host can decide.
func (r *report) writeTails(b *strings.Builder) {
	if r.tails == nil {
		return
	}
	lines := each(events, func(e event) []string {
		ours, theirs := r.tails[syncsh1][e], r.tails[redis1][e]
		if len(ours) == 0 {
			return []string{string(e)}
		}
		cells := []string{string(e), number(p99(ours))}
		if len(theirs) == 0 {
			return append(cells, "")
		}
		return append(cells, number(p99(theirs)))
	})
	writeTable(b, fmt.Sprintf("Latency of writes to one node with %s %s under a steady load, in milliseconds:", thousands(datasets[0].size(r.accounts)), datasets[0].title), 1,
		[]string{"during", "syncsh, p99", "Redis, p99"}, lines)
}
