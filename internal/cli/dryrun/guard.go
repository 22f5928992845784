package dryrun

import (
	"context"
	"errors"
	"io"
	"runtime/debug"
	"time"

	"github.com/syncsh/syncsh/luafsm"
)

const (
	// reserveBytes is the memory that the command leaves free, for a node beside it and for what a step allocates.
	reserveBytes = 96 << 20
	// measureEvery limits the cost of measuring, which reads several files.
	measureEvery = 20 * time.Millisecond
	// The copy is packed if it would take more than 1/roomShare of the free memory. The rest is for the values
	// from before the migration, and for garbage.
	roomShare = 4
)

// errMemory is returned when the copy would use up the memory.
var errMemory = errors.New("this host has too little free memory for a copy of the state")

// A guard stops the trial when it is interrupted, or before it runs out of memory.
type guard struct {
	ctx      context.Context
	free     func() int64
	measured time.Time
}

// check is cheap enough to call for every step and read.
func (g *guard) check() error {
	if time.Since(g.measured) < measureEvery {
		return g.ctx.Err()
	}
	if g.free() < reserveBytes {
		debug.FreeOSMemory()
		if g.free() < reserveBytes {
			return errMemory
		}
	}
	g.measured = time.Now()
	return g.ctx.Err()
}

// room returns the copy's luafsm.Options.Room.
func (g *guard) room() int64 { return max((g.free()-reserveBytes)/roomShare, luafsm.LeastRoom) }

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
