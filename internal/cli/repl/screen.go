package repl

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// screen keeps output from timers and watches apart from the line being edited.
type screen struct {
	writing sync.Mutex  // keeps a prompt from appearing during a write
	reading atomic.Bool // readline has been asked for a line
	redraws func() bool // reports whether readline redraws the line after a write
}

func (s *screen) beginLine() {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.reading.Store(true)
}

// screenWriter writes above the line being edited. While code is running, it writes
// directly to the terminal instead, because readline stays in editing mode briefly after
// Enter and would redraw its prompt in the middle of the output.
type screenWriter struct {
	*screen
	above, plain io.Writer
}

func (s *screenWriter) Write(b []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	for s.reading.Load() {
		if s.redraws() {
			return s.above.Write(b)
		}
		// readline prints the prompt a moment before it starts to redraw, and gives no
		// notice. Output in between would follow the prompt, with no new one after it.
		time.Sleep(time.Millisecond)
	}
	return s.plain.Write(b)
}
