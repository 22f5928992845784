package main

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"time"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// An uploader runs the production backup.Shipper for one process of a member, and a model of the backup
// schedule. It implements backup.Host.
type uploader struct {
	m       *member
	process *virtual.Process
	backups *backups
	store   remote
	shipper *backup.Shipper
	recent  *piece.Buffer
	changed uint64
	status  wire.BackupLogStatus

	ctx    context.Context
	cancel context.CancelFunc
	ended  bool

	uploading, tidying, scheduling task
	current                        *task // the one that is running
	pollAt                         time.Duration
}

// A task is a coroutine that stands for one of a node's goroutines. It runs until it waits for the destination.
type task struct {
	resume func() (time.Duration, bool) // nil while the task has no work
	stop   func()
	yield  func(time.Duration) bool
}

// startUploader is called when a member has booted.
func (m *member) startUploader() {
	w := m.w
	if w.backups == nil {
		return
	}
	u := &uploader{m: m, process: m.Process, backups: w.backups, recent: piece.NewBuffer(w.profile.BufferBytes)}
	u.ctx, u.cancel = context.WithCancel(context.Background())
	u.store = remote{w.backups.store, u}
	u.shipper = &backup.Shipper{
		Store: u.store, Host: u, Log: slog.New(slog.DiscardHandler),
		Delay: w.profile.Delay, History: w.profile.Retention, WorkBytes: w.profile.WorkBytes,
	}
	m.uploader = u
	w.backups.uploaders = append(w.backups.uploaders, u)
	u.applied(&replica.Work{Kind: replica.WorkInstall}, false)
	u.watch()
}

// end ends the tasks, once the process has ended.
func (u *uploader) end() {
	u.ended = true
	u.cancel()
	for _, t := range []*task{&u.uploading, &u.tidying, &u.scheduling} {
		if t.resume != nil {
			u.current = t
			t.stop()
			t.resume = nil
		}
	}
}

// start runs work as the task, unless that is busy.
func (u *uploader) start(t *task, work func(context.Context)) {
	if t.resume != nil {
		return
	}
	t.resume, t.stop = iter.Pull(func(yield func(time.Duration) bool) {
		t.yield = yield
		work(u.ctx)
	})
	u.run(t)
}

func (u *uploader) run(t *task) {
	u.current = t
	if wait, waits := t.resume(); waits {
		u.process.After(wait, func() { u.run(t) })
	} else {
		t.resume = nil
	}
}

// sleep suspends the current task, and then returns result.
func (u *uploader) sleep(d time.Duration, result error) error {
	if u.ended || !u.current.yield(d) {
		return errEnded
	}
	return result
}

// applied does what a node's applier does after an item of work.
func (u *uploader) applied(w *replica.Work, isHousekeeping bool) {
	index, digest := u.process.Applier.Position()
	switch {
	case w.Kind == replica.WorkInstall, w.Kind == replica.WorkApply && w.Entry.Kind == raft.EntryBatch && !isHousekeeping:
		u.changed = uint64(index)
	case w.Kind != replica.WorkApply:
		return
	}
	u.recent.Note(w.Entry, index, digest)
}

func (u *uploader) watch() {
	w := u.m.w
	u.process.After(backup.WatchEvery, u.watch)
	r := u.shipper.Watch()
	u.status = r.Status
	u.backups.checkStatus(u.m, r.Status)
	if r.Upload {
		u.start(&u.uploading, u.shipper.Upload)
	}
	if r.Tidy {
		u.start(&u.tidying, u.shipper.Tidy)
	}
	if w.Now < u.pollAt {
		return
	}
	u.pollAt = w.Now + time.Second
	var heard *wire.BackupLogStatus
	if leader := w.machines[u.Leader()]; leader != nil && leader != u.m && leader.uploader != nil {
		heard = new(leader.uploader.status)
	}
	u.shipper.Heard(w.profile.TwoUploaders && u.m.id == 1, heard)
	if r.Status.Uploads && u.Leader() != 0 {
		u.start(&u.scheduling, u.schedule)
	}
}

// schedule takes a backup if one is due or needed, and then deletes the expired ones.
func (u *uploader) schedule(ctx context.Context) {
	b, w := u.backups, u.m.w
	if !u.list(ctx) {
		return
	}
	due := u.Leader() == u.ID() && w.Now >= b.dueAt
	taken, ok := u.shipper.BackupTime(u.Now())
	if index, _ := u.process.Applier.Position(); index == 0 || !ok || !(due || u.shipper.NeedsBackup()) {
		return
	}
	file := u.snapshot()
	name := backup.Name{Time: taken, Cluster: clusterID, Index: uint64(file.Meta.Index)}
	content := io.NewSectionReader(file, 0, int64(file.Meta.Bytes))
	upload := func() error { return u.store.Put(ctx, name.String(), content) }
	if u.shipper.UploadBackup(ctx, name.Index, content, upload) != nil || !u.list(ctx) {
		return
	}
	w.stats.Backups++
	b.dueAt = w.Now + w.profile.BackupEvery
	for _, expired := range b.expiredBy(name) {
		if u.store.Delete(ctx, expired) != nil {
			return
		}
		u.shipper.Deleted(expired)
	}
}

func (u *uploader) list(ctx context.Context) bool {
	files, err := u.store.List(ctx)
	if err == nil {
		u.shipper.Listed(files)
	}
	return err == nil
}

// snapshot writes the member's state to a file system of its own.
func (u *uploader) snapshot() *persist.RawSnapshot {
	w := u.m.w
	check := func(err error) {
		if err != nil {
			w.fail(simulatorItself, "%v can't write a backup: %v", u.m, err)
		}
	}
	v := u.process.Applier.Publish()
	defer v.Release()
	dir, err := persist.Open(virtual.DataDir, persist.Options{FS: persist.NewMemFS()})
	check(err)
	check(dir.SetIdentity(persist.Identity{NodeID: u.m.id, Name: u.m.name}))
	_, err = dir.Load()
	check(err)
	file, err := dir.CreateSnapshot(v.Index(), w.history.entries[v.Index()].term, w.history.configOf(v.Index()))
	check(err)
	check(v.Dump(file))
	_, err = file.Finish()
	check(err)
	raw, err := dir.OpenNewestRaw()
	check(err)
	return raw
}

func (u *uploader) Now() time.Time        { return time.UnixMilli(wallStart).Add(u.m.w.Now) }
func (u *uploader) ID() raft.ID           { return u.m.id }
func (u *uploader) Cluster() string       { return clusterID }
func (u *uploader) Leader() raft.ID       { return u.process.Leader() }
func (u *uploader) ChangedAt() uint64     { return u.changed }
func (u *uploader) Recent() *piece.Buffer { return u.recent }

func (u *uploader) OpenHistory() (*persist.Past, error) {
	switch {
	case u.ended:
		return nil, errEnded
	case u.m.w.profile.Memory:
		return nil, nil
	}
	u.m.w.stats.HistoryReads++
	return persist.OpenPast(virtual.DataDir, u.m.disk.MemFS)
}

func (u *uploader) CurrentIndex(context.Context) (uint64, error) {
	return uint64(u.m.w.history.top()), u.sleep(u.backups.latency(), nil)
}

func (u *uploader) BackupGap(text string) {
	u.m.w.log("%v reports a gap: %s", u.m, text)
	u.m.w.stats.BackupGaps++
}

func (u *uploader) BackupCorrupt(err error) { u.m.w.fail(noAlarm, "%v: %v", u.m, err) }
