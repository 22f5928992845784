package backupfile

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
)

// The cache keeps whole downloads up to its limit, and the others are repeated. It has no name in the directory.
func TestCache(t *testing.T) {
	remote := backuptest.NewMemory()
	for _, name := range []string{"a", "b", "c"} {
		if err := remote.Put(t.Context(), name, io.NewSectionReader(strings.NewReader(strings.Repeat(name, 100)), 0, 100)); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	store := cachedStore{remote, newCache([]string{dir})}
	store.cache.limit = 250
	for i, step := range []struct {
		name            string
		bytes, requests int
	}{{"a", 10, 1}, {"a", 100, 1}, {"b", 100, 1}, {"c", 100, 1}, {"a", 100, 0}, {"b", 100, 0}, {"c", 100, 1}} {
		before := remote.Requests()
		r, _, err := store.Open(t.Context(), step.name)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(io.LimitReader(r, int64(step.bytes)))
		r.Close()
		if requests := remote.Requests() - before; err != nil || string(got) != strings.Repeat(step.name, step.bytes) || requests != step.requests {
			t.Errorf("step %d has read %q with %d requests, %v; want %d requests", i, got, requests, err, step.requests)
		}
	}
	if info, err := store.cache.file.Stat(); err != nil || info.Size() > store.cache.limit {
		t.Errorf("the cache is beyond its limit: %v, %v", info, err)
	}
	store.cache.file.Close()
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%s was left behind", left[0].Name())
	}
}

// Reading.Check stops the reading of backups and of pieces.
func TestCheckStopsReads(t *testing.T) {
	errShort := errors.New("memory is short")
	remote := backuptest.NewMemory()
	store := watchedStore{Store: remote, reading: Reading{Check: func() error { return errShort }}}
	for _, s := range []backup.Store{store, store.Sub("log-" + strings.Repeat("a", 32))} {
		if err := s.Put(t.Context(), "file", io.NewSectionReader(strings.NewReader("content"), 0, 7)); err != nil {
			t.Fatal(err)
		}
		r, _, err := s.Open(t.Context(), "file")
		if err == nil {
			_, err = io.ReadAll(r)
		}
		if err != errShort {
			t.Errorf("reading %s: %v, want %v", s.Location("file"), err, errShort)
		}
	}
}
