package main

import (
	"context"
	"iter"
	"log/slog"
	"time"

	"github.com/syncsh/syncsh/internal/server/backup"
)

// A runner runs the production backup.Coordinator for one process, as package service does for a real node.
type runner struct {
	name        string
	backups     *backups
	after       func(time.Duration, func()) // schedules an event of the process
	coordinator *backup.Coordinator

	ctx    context.Context
	cancel context.CancelFunc
	ended  bool

	following, uploading, tidying, backingUp task
	current                                  *task // the one that is running

	isCopy    bool // of a member, so that the checks don't apply to it
	undecided bool // the status on which BackUp is acting says that the voters' states differ
}

// A task is a coroutine that stands for one of a node's goroutines. It runs until it waits for the destination.
type task struct {
	resume func() (time.Duration, bool) // nil while the task has no work
	stop   func()
	yield  func(time.Duration) bool
}

func (r *runner) begin(host backup.Host) {
	b, p := r.backups, r.backups.w.profile
	r.ctx, r.cancel = context.WithCancel(context.Background())
	keep := backup.Keep{Newest: p.BackupKeep, Daily: p.BackupPeriods, Weekly: p.BackupPeriods, Monthly: p.BackupPeriods}
	r.coordinator = backup.NewCoordinator(backup.Config{
		Store: remote{b.store, r}, Every: p.BackupEvery, Keep: keep, Delay: p.Delay, History: p.Retention,
		Log: slog.New(slog.DiscardHandler), Uploader: r.name, WorkBytes: p.WorkBytes,
	}, host)
	b.runners = append(b.runners, r)
}

// watch starts the tasks that have work to do.
func (r *runner) watch() backup.Report {
	c := r.coordinator
	report := c.Watch()
	r.startIf(report.Follow, &r.following, c.Follow)
	r.startIf(report.Upload, &r.uploading, c.Upload)
	r.startIf(report.Tidy, &r.tidying, c.Tidy)
	r.startIf(report.BackUp, &r.backingUp, c.BackUp)
	return report
}

// end ends the tasks, once the process has ended.
func (r *runner) end() {
	r.ended = true
	r.cancel()
	for _, t := range []*task{&r.following, &r.uploading, &r.tidying, &r.backingUp} {
		if t.resume != nil {
			r.current = t
			t.stop()
			t.resume = nil
		}
	}
}

// startIf runs work as the task, unless that is busy.
func (r *runner) startIf(due bool, t *task, work func(context.Context)) {
	if !due || t.resume != nil {
		return
	}
	t.resume, t.stop = iter.Pull(func(yield func(time.Duration) bool) {
		t.yield = yield
		work(r.ctx)
	})
	r.run(t)
}

func (r *runner) run(t *task) {
	r.current = t
	if wait, waits := t.resume(); waits {
		r.after(wait, func() { r.run(t) })
	} else {
		t.resume = nil
	}
}

// sleep suspends the current task, and then returns result.
func (r *runner) sleep(d time.Duration, result error) error {
	if r.ended || !r.current.yield(d) {
		return errEnded
	}
	return result
}

func (r *runner) Now() time.Time  { return time.UnixMilli(wallStart).Add(r.backups.w.Now) }
func (r *runner) Cluster() string { return clusterID }
