package backupfile

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/persist"
)

const (
	// The cache takes at most cacheBytesMax, and at most a cacheShare-th of the free space.
	cacheBytesMax = 4 << 30
	cacheShare    = 4
)

// A cache keeps a command's downloads, since a replay reads the same backups and pieces several times.
// It is one temporary file without a name, so nothing stays behind. Once it is full, it takes nothing more:
// eviction would gain nothing for scans. It is safe for concurrent use.
type cache struct {
	file  *os.File
	limit int64

	mu      sync.Mutex
	used    int64
	extents map[string]extent // by location; only complete files
}

type extent struct{ offset, size int64 }

// newCache creates a cache in the first of dirs that is writable, or returns nil if there is none.
func newCache(dirs []string) *cache {
	f, err := createScratch(dirs...)
	if err != nil {
		return nil
	}
	c := &cache{limit: cacheBytesMax, extents: map[string]extent{}}
	if free, err := persist.OSFS().Free(filepath.Dir(f.Name())); err == nil && free >= 0 {
		c.limit = min(c.limit, free/cacheShare)
	}
	if c.file, err = dropName(f); err != nil {
		return nil
	}
	return c
}

func (c *cache) find(location string) (extent, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.extents[location]
	return e, ok
}

func (c *cache) reserve(size int64) (extent, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if size < 0 || size > c.limit-c.used {
		return extent{}, false
	}
	c.used += size
	return extent{c.used - size, size}, true
}

// finish ends the use of a reserved extent. If the file is incomplete, it gives back the room if it can.
func (c *cache) finish(location string, e extent, complete bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case complete:
		c.extents[location] = e
	case e.offset+e.size == c.used:
		c.used = e.offset
	}
}

// A cachedStore downloads each file once, as far as the cache has room. Its files must not change.
type cachedStore struct {
	backup.Store
	cache *cache
}

func (s cachedStore) Sub(name string) backup.Store { return cachedStore{s.Store.Sub(name), s.cache} }

func (s cachedStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	location := s.Location(name)
	if e, ok := s.cache.find(location); ok {
		return io.NopCloser(io.NewSectionReader(s.cache.file, e.offset, e.size)), e.size, nil
	}
	body, size, err := s.Store.Open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	if e, ok := s.cache.reserve(size); ok {
		body = &cachingReader{ReadCloser: body, cache: s.cache, location: location, extent: e}
	}
	return body, size, nil
}

// A cachingReader copies a download to the cache as it is read.
type cachingReader struct {
	io.ReadCloser
	cache    *cache
	location string
	extent   extent
	copied   int64
	failed   bool // the download is longer than announced, or the disk is full
}

func (r *cachingReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if r.copied+int64(n) > r.extent.size {
		r.failed = true
	}
	if !r.failed {
		_, writeErr := r.cache.file.WriteAt(p[:n], r.extent.offset+r.copied)
		r.failed = writeErr != nil
		r.copied += int64(n)
	}
	return n, err
}

func (r *cachingReader) Close() error {
	r.cache.finish(r.location, r.extent, !r.failed && r.copied == r.extent.size)
	return r.ReadCloser.Close()
}
