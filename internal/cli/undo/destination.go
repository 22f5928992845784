package undo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/sleep"
	"github.com/syncsh/syncsh/raft"
)

// relistEvery is the pause between two listings of a destination that lacks entries which the node has dropped.
const relistEvery = 250 * time.Millisecond

// An Archive is the cluster's history in a backup destination.
type Archive interface {
	history.Archive
	// Refresh lists the destination again.
	Refresh() error
}

// A liveArchive continues an archive with the entries in the memory of the node that the command is connected
// to. So the last seconds can be undone, and a hold doesn't wait for the destination.
type liveArchive struct {
	Archive
	ctx    context.Context
	recent func(ctx context.Context, after uint64) (frame []byte, err error)
	name   string // of the destination
	end    uint64 // the reader needs no entry beyond this index, which the node has applied
}

// openArchive opens the history in a backup destination, up to the cluster's present.
func (u *run) openArchive(ctx context.Context) (*history.Past, error) {
	at, err := u.positionBeyond(ctx, 0)
	if err != nil {
		return nil, err
	}
	if _, err := u.client.RecentLog(ctx, at.Index); err != nil && client.CodeOf(err) != client.CodeNotFound {
		return nil, fmt.Errorf("with a backup destination as --data, undo reads the latest calls from the node: %w", err)
	}
	a, err := u.OpenArchive(ctx, u.client.ClusterID(), u.guard.check)
	if err != nil {
		return nil, err
	}
	u.archive = &liveArchive{Archive: a, ctx: ctx, recent: u.client.RecentLog, name: u.Data, end: at.Index}
	return history.OpenArchive(u.archive), nil
}

func (a *liveArchive) End() uint64 { return max(a.end, a.Archive.End()) }

func (a *liveArchive) Entries(after raft.Index, visit func(e raft.Entry, committed bool) error) error {
	advanced := time.Now()
	next := func(e raft.Entry, committed bool) error {
		after = e.Index
		err := visit(e, committed)
		advanced = time.Now()
		return err
	}
	for {
		if err := a.Archive.Entries(after, next); err != nil || uint64(after) >= a.end {
			return err
		}
		before := after
		err := a.readNode(after, next)
		switch {
		case err == errDropped && time.Since(advanced) > lagMax:
			return fmt.Errorf("the log in %s ends at index %d, and the node doesn't have the calls after it in memory; connect to a node that uploads there, or use a data directory", a.name, after)
		case err == errDropped:
			if err := a.awaitUpload(after); err != nil {
				return err
			}
		case err != nil || after == before:
			return err
		}
	}
}

// awaitUpload lists the destination again, and pauses if it has nothing after the given index.
func (a *liveArchive) awaitUpload(after raft.Index) error {
	if err := a.Refresh(); err != nil || a.Archive.End() > uint64(after) {
		return err
	}
	sleep.For(a.ctx, relistEvery)
	return a.ctx.Err()
}

// errDropped is returned if the node no longer has the next entry in memory.
var errDropped = errors.New("the node has dropped the entries")

// readNode visits as many of the entries after an index as one response has.
func (a *liveArchive) readNode(after raft.Index, visit func(e raft.Entry, committed bool) error) error {
	response, err := a.recent(a.ctx, uint64(after))
	if client.CodeOf(err) == client.CodeNotFound {
		return errDropped
	} else if err != nil {
		return err
	}
	frames, err := piece.Split(response)
	if len(frames) == 0 {
		return err
	}
	entries, err := frames[0].Entries(uint64(after))
	for i := 0; i < len(entries) && err == nil; i++ {
		err = visit(entries[i], true)
	}
	return err
}
