package main

import (
	"context"
	"errors"
	"io"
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
	u     *uploader
}

// request calls do at the time at which the request takes effect, if it does. That may be after the
// process has ended.
func (r remote) request(do func() error) error {
	b, w := r.u.backups, r.u.m.w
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
		files, err = r.store.List(ctx)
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
	return r.request(func() error {
		return r.u.backups.change(r.u.m, "stores", name, func() error { return r.store.Put(ctx, name, content) })
	})
}

func (r remote) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	var body io.ReadCloser
	var size int64
	err := r.request(func() (err error) {
		body, size, err = r.store.Open(ctx, name)
		return err
	})
	return body, size, err
}

func (r remote) ListedSize(ctx context.Context, name string) (int64, error) {
	_, size, err := r.Open(ctx, name)
	return size, err
}

func (r remote) Delete(ctx context.Context, name string) error {
	return r.request(func() error {
		return r.u.backups.change(r.u.m, "deletes", name, func() error { return r.store.Delete(ctx, name) })
	})
}

func (r remote) Sub(name string) backup.Store { return remote{r.store.Sub(name), r.u} }

func (r remote) Location(name string) string { return r.store.Location(name) }
