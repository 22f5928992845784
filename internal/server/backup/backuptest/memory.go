// Package backuptest provides a backup destination in memory, and a cluster that fills one step by step.
package backuptest

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/syncsh/syncsh/internal/server/backup"
)

// Memory is a backup.Store that counts its requests. It starts no goroutine, and reads no clock.
type Memory struct {
	*bucket
	prefix string
}

type bucket struct {
	mu       sync.Mutex
	files    map[string][]byte
	requests int
}

// NewMemory returns an empty store.
func NewMemory() Memory { return Memory{bucket: &bucket{files: map[string][]byte{}}} }

// Requests returns the number of requests so far, including those for subdirectories.
func (m Memory) Requests() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests
}

// begin counts a request, and returns the function that ends it.
func (m Memory) begin() (end func()) {
	m.mu.Lock()
	m.requests++
	return m.mu.Unlock
}

func (m Memory) List(context.Context) (files []backup.File, err error) {
	defer m.begin()()
	for _, key := range slices.Sorted(maps.Keys(m.files)) {
		name, within := strings.CutPrefix(key, m.prefix)
		if !within {
			continue
		}
		if dir, _, nested := strings.Cut(name, "/"); nested {
			files = append(files, backup.File{Name: dir + "/"})
		} else {
			files = append(files, backup.File{Name: name, Size: int64(len(m.files[key]))})
		}
	}
	return slices.Compact(files), nil
}

func (m Memory) Put(_ context.Context, name string, content *io.SectionReader) error {
	defer m.begin()()
	b, err := io.ReadAll(content)
	if err == nil {
		m.files[m.prefix+name] = b
	}
	return err
}

func (m Memory) Open(_ context.Context, name string) (io.ReadCloser, int64, error) {
	defer m.begin()()
	b, ok := m.files[m.prefix+name]
	if !ok {
		return nil, 0, fs.ErrNotExist
	}
	return file{bytes.NewReader(b)}, int64(len(b)), nil
}

// A file can be read at any offset, like that of a directory.
type file struct{ *bytes.Reader }

func (file) Close() error { return nil }

func (m Memory) ListedSize(ctx context.Context, name string) (int64, error) {
	_, size, err := m.Open(ctx, name)
	return size, err
}

func (m Memory) Delete(_ context.Context, name string) error {
	defer m.begin()()
	delete(m.files, m.prefix+name)
	return nil
}

func (m Memory) Sub(name string) backup.Store { return Memory{m.bucket, m.prefix + name + "/"} }

func (m Memory) Location(name string) string { return "memory://" + m.prefix + name }
