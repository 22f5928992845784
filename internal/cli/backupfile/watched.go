package backupfile

import (
	"context"
	"io"

	"github.com/syncsh/syncsh/internal/server/backup"
)

// A watchedStore shows the progress of reading a backup, and calls Reading.Check before every read.
type watchedStore struct {
	backup.Store
	reading Reading
	inLog   bool // the replay shows the progress through the log
}

func (s watchedStore) Sub(name string) backup.Store {
	return watchedStore{s.Store.Sub(name), s.reading, backup.IsTimeline(name)}
}

func (s watchedStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	body, size, err := s.Store.Open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	return &watchedReader{ReadCloser: body, ctx: ctx, store: s, size: size}, size, nil
}

type watchedReader struct {
	io.ReadCloser
	ctx        context.Context
	store      watchedStore
	size, done int64
}

func (r *watchedReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil { // a local file doesn't notice it
		return 0, err
	}
	if check := r.store.reading.Check; check != nil {
		if err := check(); err != nil {
			return 0, err
		}
	}
	n, err := r.ReadCloser.Read(p)
	r.done += int64(n)
	if !r.store.inLog {
		r.store.reading.Bar.Bytes("read", uint64(r.done), uint64(max(r.size, 0)))
	}
	return n, err
}
