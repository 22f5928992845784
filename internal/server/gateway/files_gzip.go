package gateway

import (
	"bytes"
	"container/list"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

const (
	// gzipBytesMax limits the memory for compressed files, including those that are being compressed
	// or sent. A file that doesn't fit is sent as it is.
	gzipBytesMax = 64 << 20
	// compressorBytes covers a compressor's tables, and gzipEntryBytes an entry without its name and data.
	compressorBytes = 1200 << 10
	gzipEntryBytes  = 512
)

// acceptsGzip reports whether a request lists gzip with a weight above 0.
func acceptsGzip(r *http.Request) bool {
	for item := range strings.SplitSeq(strings.ToLower(r.Header.Get("Accept-Encoding")), ",") {
		coding, weight, weighted := strings.Cut(strings.ReplaceAll(item, " ", ""), ";q=")
		if coding == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64) // 0 if it is invalid
			return !weighted || q > 0
		}
	}
	return false
}

// A contentID identifies a file's content. It includes the name, because whoever supplies one file
// could give it the hash of another.
type contentID struct {
	name string
	size int64
	hash uint64
}

// A gzipCache compresses each content once. To make room, it evicts the least recently used.
type gzipCache struct {
	bytesMax int64

	mu        sync.Mutex
	entries   map[contentID]*gzipEntry
	idle      list.List // the entries without users, oldest first; evicting another would free nothing
	bytes     int64     // of all entries
	idleBytes int64
}

// A gzipEntry is a compressed file.
type gzipEntry struct {
	id   contentID
	fill sync.Once
	data []byte // nil if the file couldn't be read, or had changed

	// Guarded by gzipCache.mu.
	bytes int64
	users int
	idle  *list.Element // nil while it has users
}

func newGzipCache(bytesMax int64) *gzipCache {
	return &gzipCache{bytesMax: bytesMax, entries: map[contentID]*gzipEntry{}}
}

// get returns a file's compressed content, or nil if there is no room or the file no longer has
// that content. The caller must call release when it has sent its response.
func (c *gzipCache) get(id contentID, file io.ReaderAt) (data []byte, release func()) {
	e := c.acquire(id)
	if e == nil {
		return nil, func() {}
	}
	e.fill.Do(func() {
		e.data = compress(id, file)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.resize(e, int64(gzipEntryBytes+len(id.name)+cap(e.data)))
	})
	return e.data, func() { c.release(e) }
}

// acquire adds a user to an entry, which it creates if need be. It returns nil if there is no room.
func (c *gzipCache) acquire(id contentID) *gzipEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[id]; e != nil {
		c.leaveIdle(e)
		e.users++
		return e
	}
	needed := compressorBytes + 2*gzipBound(id.size) // compress has a buffer and its copy
	if c.bytes-c.idleBytes+needed > c.bytesMax {
		return nil
	}
	for c.bytes+needed > c.bytesMax {
		c.evict(c.idle.Front().Value.(*gzipEntry))
	}
	e := &gzipEntry{id: id, users: 1}
	c.entries[id] = e
	c.resize(e, needed)
	return e
}

func (c *gzipCache) release(e *gzipEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.users--
	switch {
	case e.users > 0:
	case e.data == nil: // the next request tries again
		c.evict(e)
	default:
		e.idle = c.idle.PushBack(e)
		c.idleBytes += e.bytes
	}
}

// evict removes an entry without users. The caller holds mu.
func (c *gzipCache) evict(e *gzipEntry) {
	c.leaveIdle(e)
	c.resize(e, 0)
	delete(c.entries, e.id)
}

// leaveIdle takes an entry off the idle list, if it is there. The caller holds mu.
func (c *gzipCache) leaveIdle(e *gzipEntry) {
	if e.idle != nil {
		c.idle.Remove(e.idle)
		c.idleBytes -= e.bytes
		e.idle = nil
	}
}

// resize sets the bytes of an entry that is not idle. The caller holds mu.
func (c *gzipCache) resize(e *gzipEntry, size int64) {
	c.bytes += size - e.bytes
	e.bytes = size
}

// gzipBound returns a size that holds even incompressible data, with the headers of its blocks.
func gzipBound(size int64) int64 { return size + size/1000 + 100 }

// compress returns nil unless the file still has the given content. A build may be overwriting it.
func compress(id contentID, file io.ReaderAt) []byte {
	buffer := bytes.NewBuffer(make([]byte, 0, gzipBound(id.size)))
	compressor := gzip.NewWriter(buffer)
	hash, err := copyAndHash(compressor, file, id.size)
	if err != nil || hash != id.hash || compressor.Close() != nil {
		return nil
	}
	return bytes.Clone(buffer.Bytes())
}
