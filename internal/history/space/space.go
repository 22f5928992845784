package space

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/server/scratch"
	"github.com/syncsh/syncsh/luafsm/state"
	"github.com/syncsh/syncsh/persist"
)

const (
	// cacheBytesMax limits the cache of cold pages. Commands mostly scan, which no cache helps.
	cacheBytesMax = 16 << 20
	// diskReserve is the disk space that the scratch file leaves free, since a node's log may be on the same disk.
	diskReserve = 256 << 20
)

// shared returns the space of this process.
var shared = sync.OnceValue(func() *space {
	return newSpace(roomMax(), func() string { return Dirs()[0] }, persist.OSFS().Free)
})

// A space is a scratch file that chooses its directory at the first write. It implements state.Scratch.
type space struct {
	spill *state.Spill
	dir   func() string
	file  func() *scratch.File
	used  atomic.Bool // there has been a write

	unchecked atomic.Int64 // the bytes that were read since the last check of the memory
	hasSpare  func() bool  // the check

	blobBytesMax int64
	blobBytes    atomic.Int64 // of the blobs that are in memory
}

// newSpace returns a space for states of the given room. diskFree is persist.FS.Free.
func newSpace(room int64, dir func() string, diskFree func(string) (int64, error)) *space {
	s := &space{dir: sync.OnceValue(dir), blobBytesMax: max(room/8, roomMin), hasSpare: hasLastSpare}
	mayGrow := func(bytes int64) bool {
		free, err := diskFree(s.dir())
		return err != nil || free < 0 || free-bytes >= diskReserve // if that is unknown, the write will tell
	}
	s.file = sync.OnceValue(func() *scratch.File { return scratch.New(s.dir(), scratch.Options{MayGrow: mayGrow, Lost: exit}) })
	s.spill = state.NewSpill(s, int(min(room/16, cacheBytesMax)))
	return s
}

func (s *space) Write(b []byte) (at int64, ok bool) {
	s.used.Store(true)
	return s.file().Write(b)
}

// Read ends the process if the memory is about to run out. One call of a larger cluster may read more than fits here.
func (s *space) Read(b []byte, at int64) {
	if s.unchecked.Add(int64(len(b))) >= checkBytes {
		s.unchecked.Store(0)
		if !s.hasSpare() {
			exit(s.shortage())
		}
	}
	s.file().Read(b, at)
}

// exit ends the command without its cleanups, since a read may neither fail nor panic: see state.Scratch.
func exit(err error) {
	fmt.Fprintf(os.Stderr, "syncsh: %v\n", err)
	os.Exit(1)
}

func (s *space) ReadAhead(from, to int64) { s.file().ReadAhead(from, to) }
func (s *space) Free(at int64, n int)     { s.file().Free(at, n) }

// trouble returns why spilling frees no memory, or nil if it does or has not been tried.
func (s *space) trouble() error {
	if !s.used.Load() {
		return nil
	}
	err := s.file().Err()
	if err == nil && persist.InMemory(s.dir()) {
		return fmt.Errorf("no disk for the scratch file, since %s is in memory", s.dir())
	}
	return err
}
