package main

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A nodeCopy is a clone of a member's host that leads a cluster of its own, with the same id and destination.
// It implements backup.Host.
type nodeCopy struct {
	runner
	machine *luafsm.Machine
	meta    raft.SnapshotMeta // has the term and the members
	recent  *piece.Buffer
	status  wire.BackupStatus
}

// startCopy clones a running member, and lets the clone take calls for some seconds.
func (b *backups) startCopy() {
	w := b.w
	m := w.members[b.rng.IntN(len(w.members))]
	if m.uploader == nil || m.uploader.process != m.Process {
		return
	}
	v := m.Applier.Publish()
	defer v.Release()
	if v.Index() == 0 {
		return
	}
	var dump bytes.Buffer
	c := &nodeCopy{recent: piece.NewBuffer(1 << 20)}
	err := v.Dump(&dump)
	if err == nil {
		c.machine, err = luafsm.Restore(&dump, luafsm.Options{})
	}
	if err != nil {
		w.fail(simulatorItself, "can't copy %v: %v", m, err)
	}
	c.meta = raft.SnapshotMeta{Term: w.history.entries[v.Index()].term + 1, Config: w.history.configOf(v.Index())}
	c.recent.Note(raft.Entry{}, v.Index(), c.machine.Digest())
	name := "a copy of " + m.name
	w.log("%s starts at index %d", name, v.Index())
	w.stats.NodeCopies++
	b.isSpoiled = true
	c.start(b, name, c)
	w.After(b.between(time.Second, 8*time.Second), c.end)
}

// start runs the node's coordinator with the given host, which is c or wraps it.
func (c *nodeCopy) start(b *backups, name string, host backup.Host) {
	c.runner = runner{name: name, backups: b, isCopy: true, after: func(d time.Duration, f func()) {
		b.w.After(d, func() {
			if !c.ended {
				f()
			}
		})
	}}
	c.begin(host)
	c.tick()
}

func (c *nodeCopy) tick() {
	c.after(backup.WatchEvery, c.tick)
	if rng := c.backups.rng; rng.IntN(3) == 0 {
		head := command.BatchHead{Clock: c.Now().UnixMilli(), Seed: rng.Uint64()}
		e := raft.Entry{Index: c.machine.Index() + 1, Term: c.meta.Term, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, head, command.AppendTick(nil))}
		c.machine.Apply(e, &luafsm.Results{Each: func(int, []byte) {}})
		c.recent.Note(e, c.machine.Index(), c.machine.Digest())
	}
	c.watch()
}

func (c *nodeCopy) ID() raft.ID           { return 1 }
func (c *nodeCopy) Leader() raft.ID       { return 1 }
func (c *nodeCopy) ChangedAt() uint64     { return uint64(c.machine.Index()) }
func (c *nodeCopy) Recent() *piece.Buffer { return c.recent }

func (c *nodeCopy) Status(context.Context) (backup.Status, error) {
	self := backup.Member{ID: 1, IsLeader: true, Follows: true, Backup: new(c.status)}
	return backup.Status{HasLeader: true, Members: []backup.Member{self}}, nil
}

func (c *nodeCopy) OpenBackup(context.Context) (*persist.RawSnapshot, error) {
	v := c.machine.Publish()
	defer v.Release()
	if v.Index() == 0 {
		return nil, errors.New("the copy has no state yet")
	}
	c.meta.Index = v.Index()
	return c.backups.w.snapshot(c.meta, v.Dump), nil
}

func (c *nodeCopy) CurrentIndex(context.Context) (uint64, error)        { return c.ChangedAt(), nil }
func (c *nodeCopy) OpenHistory() (*persist.Past, error)                 { return nil, nil }
func (c *nodeCopy) DigestAt(context.Context, uint64) (*[16]byte, error) { return nil, nil }
func (c *nodeCopy) RememberBackup(string)                               {}
func (c *nodeCopy) RememberedBackup() (string, error)                   { return "", nil }
func (c *nodeCopy) RememberCopies(string)                               {}
func (c *nodeCopy) RememberedCopies() (string, error)                   { return "", nil }
func (c *nodeCopy) BackupLost(string)                                   {}
func (c *nodeCopy) ReportBackup(s wire.BackupStatus)                    { c.status = s }
func (c *nodeCopy) BackupFailed(error)                                  {}
func (c *nodeCopy) BackupGap(string)                                    {}
func (c *nodeCopy) BackupCorrupt(error)                                 {}
