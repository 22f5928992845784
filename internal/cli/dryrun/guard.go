package dryrun

import (
	"errors"
	"io"
	"runtime/debug"
	"time"

	"github.com/syncsh/syncsh/internal/server/memory"
	"github.com/syncsh/syncsh/luafsm"
)

const (
	// reserveBytes is the memory that the command leaves free, for a node beside it and for what a step allocates.
	reserveBytes = 96 << 20
	// lastBytes is the spare memory at which the trial gives up in the middle of a step. If it were to run
	// out, the kernel might kill the whole container.
	lastBytes = 16 << 20
	// measureEvery limits the cost of measuring, which reads several files.
	measureEvery = 20 * time.Millisecond
	// The copy is packed if it would take more than 1/roomShare of the free memory. The rest is for the values
	// from before the migration, and for garbage.
	roomShare = 4
)

// errMemory is returned when the copy would use up the memory.
var errMemory = errors.New("this host has too little free memory for a copy of the state")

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
	if lacks(memory.Free, reserveBytes) {
		return errMemory
	}
	g.measured = time.Now()
	return nil
}

// room returns the copy's luafsm.Options.Room.
func room() int64 { return max((memory.Free()-reserveBytes)/roomShare, luafsm.LeastRoom) }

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
