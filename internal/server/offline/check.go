package offline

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
func HasSpare() bool {
	needed := min(16<<20, memory.Available()/16) // for what is allocated until the next check
	if memory.Free() >= needed || memory.Spare() >= needed {
		return true
	}
	debug.FreeOSMemory()
	return memory.Free() >= needed || memory.Spare() >= needed
}

// Shortage returns an ErrMemory that names the remedy.
func Shortage() error { return shared().shortage() }

func (s *space) shortage() error {
	if err := s.trouble(); err != nil {
		return fmt.Errorf("%w, and %v; set TMPDIR to a directory on a disk with free space", ErrMemory, err)
	}
	return fmt.Errorf("%w, even with a scratch file; run the command with more, or outside a node's memory limit", ErrMemory)
}

// Reader returns a reader that fails when Check does.
func Reader(r io.Reader) io.Reader { return checkedReader{r} }

type checkedReader struct{ io.Reader }

func (r checkedReader) Read(p []byte) (int, error) {
	if err := Check(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
