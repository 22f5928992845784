package undo

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/persist"
)

const (
	checkEvery = 20 * time.Millisecond

	// The repair may use space.Reserve, since it is brief and its size is known. Until then,
	// unknownRepairBytes must remain for what a comparison allocates between two checks.
	unknownRepairBytes = 16 << 20
	// sendCopies is the number of copies that the client makes of a repair.
	sendCopies = 2
)

// A memoryGuard stops the command before it uses up the memory that it may share with a node.
// It is safe for concurrent use, since a snapshot is read on another goroutine.
type memoryGuard struct {
	free, spare func() int64
	interrupted func() error // every long step consults the guard, so it also ends them after Ctrl-C

	mu      sync.Mutex
	checked time.Time // the last call of free
	spared  time.Time // the last call of spare
	err     error     // once set, it stays
}

// check returns an error if the reserve is in use. It collects the garbage before it refuses, since that may
// include a whole plan and its trial. It is cheap enough to call for every entry.
func (g *memoryGuard) check() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.err = cmp.Or(g.err, g.interrupted())
	if g.err != nil || time.Since(g.checked) < checkEvery {
		return g.err
	}
	if measure(g.free, space.Reserve()) < space.Reserve() {
		g.err = space.Shortage()
	}
	g.checked = time.Now()
	return g.err
}

// afford returns an error unless there is room for the given bytes of a repair. It collects the garbage
// before it refuses. With 0, it is cheap enough to call for every path.
func (g *memoryGuard) afford(bytes int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.err = cmp.Or(g.err, g.interrupted())
	if g.err != nil || (bytes == 0 && time.Since(g.spared) < checkEvery) {
		return g.err
	}
	bytes = max(bytes, unknownRepairBytes)
	spare := measure(g.spare, bytes)
	g.spared = time.Now()
	if spare < bytes {
		g.err = fmt.Errorf("the repair needs at least %s more of free memory, but there are %s; run it beside a node with more",
			tty.Size(uint64(bytes)), tty.Size(uint64(max(spare, 0))))
	}
	return g.err
}

// measure returns the result of room. If that is less than needed, it collects the garbage and measures again.
func measure(room func() int64, needed int64) int64 {
	if bytes := room(); bytes >= needed {
		return bytes
	}
	debug.FreeOSMemory()
	return room()
}

// refusal returns the error that the guard has returned, if any.
func (g *memoryGuard) refusal() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
}

// guardedFS fails reads once memory is short. That also stops the loading of a snapshot.
type guardedFS struct {
	persist.FS
	guard *memoryGuard
}

func (g guardedFS) Open(path string) (persist.File, error) {
	f, err := g.FS.Open(path)
	if err != nil {
		return nil, err
	}
	return guardedFile{f, g.guard}, nil
}

type guardedFile struct {
	persist.File
	guard *memoryGuard
}

func (g guardedFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := g.guard.check(); err != nil {
		return 0, err
	}
	return g.File.ReadAt(p, offset)
}
