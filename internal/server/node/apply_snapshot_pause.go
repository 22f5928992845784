package node

import (
	"io"
	"sync/atomic"
	"time"
)

// Calls on cold data wait for the disk one at a time, and then for a CPU. The dump of a spilled state competes for both,
// so it can slow the applier below the rate of the calls long before any limit of apply_snapshot.go is reached. Such a
// dump therefore pauses while the applier has no rest.
//
// A longer dump needs more log and older versions. So it pauses only while both are below what its progress has
// earned, as of the last tick. And it takes only a few times as long, whatever the load.

const (
	// The applier has no rest once a dump has found it busy for restlessAfter.
	restlessAfter = 5 * time.Millisecond
	// A dump's pauses last at most pausePerWork times as long as its work.
	pausePerWork = 3
	// A dump pauses only while the log and the old versions use less than pauseUsageMax of what it has earned.
	pauseUsageMax = 0.9
)

// pauses has the state of one dump's pauses.
type pauses struct {
	applier *applierWatch
	allowed atomic.Bool  // the result of affordsPauses at the last tick
	total   atomic.Int64 // their duration

	busySince time.Time // zero if the applier was idle at the last check; owned by the dump's goroutine
}

// worked returns the dump's duration so far, without its pauses.
func (d *dump) worked() time.Duration {
	return time.Since(d.began) - time.Duration(d.pauses.total.Load())
}

// affordsPauses reports whether the memory allows a dump to take longer.
func (l *loop) affordsPauses(d *dump) bool {
	versions := &l.holders.versions
	retained := versions.Load()
	base, earned := d.versionsEarned(versions.Limit())
	hasVersions := float64(retained-base) < pauseUsageMax*float64(earned) && versions.fits(retained)
	return hasVersions && l.replica.LogUsage() < pauseUsageMax
}

// A pausingWriter lets a dump pause before each write.
type pausingWriter struct {
	io.Writer
	dump *dump
}

func (w pausingWriter) Write(b []byte) (int, error) {
	p := &w.dump.pauses
	for p.applierIsRestless() && p.allowed.Load() && time.Duration(p.total.Load()) < pausePerWork*w.dump.worked() {
		began := time.Now()
		time.Sleep(snapshotPoll)
		p.total.Add(int64(time.Since(began)))
	}
	return w.Writer.Write(b)
}

func (p *pauses) applierIsRestless() bool {
	switch {
	case p.applier.applying.Load() == 0:
		p.busySince = time.Time{}
		return false
	case p.busySince.IsZero():
		p.busySince = time.Now()
	}
	return time.Since(p.busySince) >= restlessAfter
}
