package gateway

import (
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zeebo/xxh3"
)

// versionAt skips the test on a system that has no versions.
func versionAt(t *testing.T, name string) fileVersion {
	file := must(os.Open(name))
	defer file.Close()
	version, known := versionOf(file)
	if !known {
		t.Skip("this system caches no hashes")
	}
	return version
}

// A file is read until it has settled, and then once more. Reading fails here, which reveals it.
func TestSettledFileIsHashedOnce(t *testing.T) {
	name := writeFile(t, filepath.Join(t.TempDir(), "app.js"), "text")
	version := versionAt(t, name)
	readable := must(os.Open(name))
	defer readable.Close()
	unreadable := must(os.OpenFile(name, os.O_WRONLY, 0))
	defer unreadable.Close()
	for age, want := range map[time.Duration]bool{settleTime - 1: false, settleTime: true} {
		c := newHashCache()
		c.now = func() time.Time { return time.Unix(0, version.changed).Add(age) }
		first := must(c.hashOf(readable, version.size))
		second, err := c.hashOf(unreadable, version.size)
		if cached := err == nil && second == first; cached != want {
			t.Errorf("at the age %v: got cached %v, want %v", age, cached, want)
		}
	}
}

// A cached file is overwritten by one with the same size and modification time, and then rolled back.
func TestCachesNoticeRollback(t *testing.T) {
	s := newFileServer(t.TempDir(), "")
	s.hashes.now = func() time.Time { return time.Now().Add(time.Hour) }
	name := writeFile(t, filepath.Join(s.dir, "app.js"), "")
	var tag string
	for _, build := range []string{"old", "new", "old"} {
		text := strings.Repeat(build, 1000)
		for before := versionAt(t, name); versionAt(t, name).changed == before.changed; { // the clock is coarse
			if err := os.Chtimes(writeFile(t, name, text), time.Time{}, time.Unix(1, 0)); err != nil {
				t.Fatal(err)
			}
		}
		w := s.get("/app.js", acceptGzip, "If-None-Match: "+tag)
		if w.Code != 200 {
			t.Fatalf("%s: got %d, want 200", build, w.Code)
		}
		if got := must(io.ReadAll(must(gzip.NewReader(w.Body)))); string(got) != text {
			t.Errorf("got %.9s, want %.9s", got, text)
		}
		tag = w.Header().Get("ETag")
	}
}

// A countedFile has incompressible content, and counts how often that is read.
type countedFile struct {
	content []byte
	reads   atomic.Int64
}

func newCountedFile(size int) *countedFile {
	f := &countedFile{content: make([]byte, size)}
	rand.NewChaCha8([32]byte{}).Read(f.content)
	return f
}

func (f *countedFile) ReadAt(p []byte, offset int64) (int, error) {
	if offset == 0 {
		f.reads.Add(1)
	}
	return copy(p, f.content[offset:]), nil
}

func (f *countedFile) id(name any) contentID {
	return contentID{name: fmt.Sprint(name), size: int64(len(f.content)), hash: xxh3.Hash(f.content)}
}

// Concurrent requests share one compression. One that has met a half-written file is not kept.
func TestContentIsCompressedOnce(t *testing.T) {
	c := newGzipCache(gzipBytesMax)
	file := newCountedFile(100_000)
	data, release := c.get(file.id("a"), strings.NewReader("half"))
	release()
	if data != nil {
		t.Error("got the data of a file that has changed")
	}
	var requests sync.WaitGroup
	for range 20 {
		requests.Go(func() {
			_, release := c.get(file.id("a"), file)
			release()
		})
	}
	requests.Wait()
	if got := file.reads.Load(); got != 1 {
		t.Errorf("got %d compressions, want 1", got)
	}
}

// Slow downloads can't hold more than the limit. Once they end, new files evict theirs, but not a popular one.
func TestGzipCacheIsBounded(t *testing.T) {
	const limit, files = 2 << 20, 30
	c := newGzipCache(limit)
	file := newCountedFile(100_000)
	var held int
	var releases []func()
	for i := range files {
		data, release := c.get(file.id(i), file)
		held += len(data)
		releases = append(releases, release)
	}
	if held == 0 || held > limit {
		t.Errorf("the downloads hold %d bytes, want 1 to %d", held, limit)
	}
	for _, release := range releases {
		release()
	}

	file.reads.Store(0)
	for i := range files {
		for _, name := range []any{"popular", files + i} {
			_, release := c.get(file.id(name), file)
			release()
		}
	}
	if got := file.reads.Load(); got != files+1 {
		t.Errorf("got %d compressions, want %d", got, files+1)
	}
	if kept := len(c.entries) * len(file.content); kept > limit {
		t.Errorf("the cache keeps %d bytes, want at most %d", kept, limit)
	}
}
