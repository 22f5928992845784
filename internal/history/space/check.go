package space

import (
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/server/memory"
)

// ErrMemory is returned when a command is about to run out of memory. It says nothing about the data.
var ErrMemory = errors.New("too little free memory for a copy of the state")

// checkEvery limits the cost of measuring, which reads several files.
const checkEvery = 20 * time.Millisecond

var (
	started   = time.Now()
	lastCheck atomic.Int64 // the time since started at which a check last found enough memory
)

// Check returns the result of Shortage if the memory is nearly used up. It is cheap enough to call for each log entry.
func Check() error {
	if time.Since(started)-time.Duration(lastCheck.Load()) < checkEvery {
		return nil
	}
	if !HasSpare() {
		return Shortage()
	}
	lastCheck.Store(int64(time.Since(started)))
	return nil
}

// HasSpare reports whether the process may go on allocating. It collects the garbage before it says no.
func HasSpare() bool { return canSpare(reserve()) }

// hasLastSpare is like HasSpare, for a caller that can only exit. It needs less, so that whoever can return an error does so first.
func hasLastSpare() bool { return canSpare(reserve() / 2) }

func canSpare(needed int64) bool {
	if memory.Free() >= needed || memory.Spare() >= needed {
		return true
	}
	debug.FreeOSMemory()
	return memory.Free() >= needed || memory.Spare() >= needed
}

// reserve returns the memory for what is allocated until the next check.
func reserve() int64 { return min(16<<20, memory.Available()/16) }

// Shortage returns an ErrMemory that names the remedy.
func Shortage() error { return shared().shortage() }

func (s *space) shortage() error {
	if err := s.trouble(); err != nil {
		return fmt.Errorf("%w, and %v; set TMPDIR to a directory on a disk with free space", ErrMemory, err)
	}
	return fmt.Errorf("%w, even with a scratch file; run the command with more, or outside a node's memory limit", ErrMemory)
}

// checkBytes is how much of a dump or of the scratch file is read between two checks at most.
const checkBytes = 1 << 20

// Reader returns a reader of a dump that fails when the memory is nearly used up.
func Reader(r io.Reader) io.Reader { return &checkedReader{Reader: r} }

type checkedReader struct {
	io.Reader
	unchecked int
}

func (r *checkedReader) Read(p []byte) (int, error) {
	if r.unchecked >= checkBytes {
		r.unchecked = 0
		if memory.Spare() < reserve() {
			debug.FreeOSMemory() // a restore keeps nearly all that it allocates, so the last collection's result is too low
			if !HasSpare() {
				return 0, Shortage()
			}
		}
	}
	if err := Check(); err != nil {
		return 0, err
	}
	n, err := r.Reader.Read(p)
	r.unchecked += n
	return n, err
}
