package dryrun

import (
	"io"
	"runtime/debug"
	"time"

	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/server/memory"
)

const (
	// lastBytes is the spare memory at which the trial gives up in the middle of a step. If it were to run
	// out, the kernel might kill the whole container.
	lastBytes = 16 << 20
	// measureEvery limits the cost of measuring, which reads several files.
	measureEvery = 20 * time.Millisecond
)

// lacks reports whether fewer than the given bytes are free, even without the garbage.
func lacks(free func() int64, bytes int64) bool {
	if free() >= bytes {
		return false
	}
	debug.FreeOSMemory()
	return free() < bytes
}

// A guard stops the trial before it runs out of memory.
type guard struct{ measured time.Time }

// check is cheap enough to call for every step and read.
func (g *guard) check() error {
	if time.Since(g.measured) < measureEvery {
		return nil
	}
	if lacks(memory.Free, space.Reserve()) {
		return space.Shortage()
	}
	g.measured = time.Now()
	return nil
}

// A guardedReader fails when its guard does.
type guardedReader struct {
	io.Reader
	guard *guard
}

func (r guardedReader) Read(p []byte) (int, error) {
	if err := r.guard.check(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
