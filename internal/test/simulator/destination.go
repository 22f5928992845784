package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/server/backup"
)

// requestTimeout is when a member gives up on a request that hangs.
const requestTimeout = 5 * time.Second

var (
	errUnavailable = errors.New("the destination is unavailable")
	errTimeout     = errors.New("the request has timed out")
	errReplyLost   = errors.New("the connection was reset")
	errEnded       = errors.New("the process has ended")
)

// remote is the backup destination, or a subdirectory, as one process reaches it. A request suspends the task
// that makes it. It may fail, hang, lose its reply, or take effect long after the task has given up on it.
type remote struct {
	store backup.Store
	u     *runner
}

// request calls do at the time at which the request takes effect, if it does. That may be after the
// process has ended.
func (r remote) request(do func() error) error {
	b, w := r.u.backups, r.u.backups.w
	if r.u.ended {
		return errEnded
	}
	there, back := b.latency(), b.latency()
	var result, failure error
	switch {
	case w.faults && w.Now < b.downUntil, b.chance(w.profile.RequestFaults):
		w.stats.FailedRequests++
		return r.u.sleep(there, errUnavailable)
	case w.faults && w.Now < b.hungUntil, b.chance(w.profile.RequestFaults / 4):
		w.stats.HungRequests++
		if b.rng.IntN(2) == 0 {
			w.After(b.between(0, 2*requestTimeout), func() { _ = do() })
		}
		return r.u.sleep(requestTimeout, errTimeout)
	case b.chance(w.profile.RequestFaults):
		w.stats.LostReplies++
		failure = errReplyLost
	}
	w.After(there, func() { result = do() })
	if err := r.u.sleep(there+back, failure); err != nil {
		return err
	}
	return result
}

// List may miss the files that are added or deleted while it runs, like the listing of a directory.
func (r remote) List(ctx context.Context) ([]backup.File, error) {
	before, _ := r.store.List(ctx)
	var files []backup.File
	err := r.request(func() (err error) {
		files, err = shortened{r.store, r.u.backups}.List(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	if r.u.backups.chance(0.2) {
		files = slices.DeleteFunc(files, func(f backup.File) bool { return !slices.Contains(before, f) })
	}
	return files, nil
}

func (r remote) Put(ctx context.Context, name string, content *io.SectionReader) error {
	r.u.backups.noteSent(name)
	data, err := io.ReadAll(content) // the request may outlive the file
	if err != nil {
		return err
	}
	content = io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	return r.request(func() error {
		return r.u.backups.change(r.u, "stores", name, func() error { return r.store.Put(ctx, name, content) })
	})
}

func (r remote) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	b := r.u.backups
	var body io.ReadCloser
	var size int64
	err := r.request(func() (err error) {
		if body, size, err = r.store.Open(ctx, name); err == nil && b.archived[r.Location(name)] {
			b.w.stats.RefusedReads++
			return fs.ErrPermission
		}
		return err
	})
	if err == nil {
		b.noteRead(r.u, name)
	}
	return body, size, err
}

func (r remote) ListedSize(ctx context.Context, name string) (int64, error) {
	_, size, err := r.Open(ctx, name)
	return size, err
}

func (r remote) Delete(ctx context.Context, name string) error {
	b := r.u.backups
	b.checkDeletion(r.u, name)
	return r.request(func() error {
		if b.w.faults && b.w.Now < b.lockedUntil {
			b.w.stats.RefusedDeletions++
			return fs.ErrPermission
		}
		return b.change(r.u, "deletes", name, func() error { return r.store.Delete(ctx, name) })
	})
}

func (r remote) Sub(name string) backup.Store { return remote{r.store.Sub(name), r.u} }

func (r remote) Location(name string) string { return r.store.Location(name) }
