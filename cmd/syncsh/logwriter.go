package main

import (
	"io"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// logLinesMax and logBytesMax bound the lines queued for a slow reader.
	logLinesMax = 4096
	logBytesMax = 4 << 20
	// logFlushTimeout is how long a stopping node waits for the queue to drain.
	logFlushTimeout = time.Second
)

// logWriter prevents a slow log reader from blocking the node. A separate goroutine writes
// the lines. Lines are dropped if the reader falls too far behind or exits.
type logWriter struct {
	lines   chan logLine
	bytes   atomic.Int64 // total size of the queued lines
	dropped atomic.Int64 // lines dropped since the last report
}

// A logLine is either a line of text or a flush marker. The writer closes a marker's
// channel when it reaches the marker.
type logLine struct {
	text    []byte
	reached chan struct{}
}

func newLogWriter() *logWriter { return &logWriter{lines: make(chan logLine, logLinesMax)} }

// Write queues one line. It neither blocks nor fails.
func (w *logWriter) Write(line []byte) (int, error) {
	size := int64(len(line))
	if w.bytes.Add(size) <= logBytesMax {
		select {
		case w.lines <- logLine{text: slices.Clone(line)}:
			return len(line), nil
		default:
		}
	}
	w.bytes.Add(-size)
	w.dropped.Add(1)
	return len(line), nil
}

// copyTo writes queued lines to out until the process exits. If lines were dropped, it
// calls report with their count once the reader has caught up.
func (w *logWriter) copyTo(out io.Writer, report func(dropped int64)) {
	for line := range w.lines {
		var err error
		if line.reached != nil {
			close(line.reached)
		} else {
			_, err = out.Write(line.text)
			w.bytes.Add(-int64(len(line.text)))
		}
		if err != nil {
			w.dropped.Add(1)
		} else if len(w.lines) == 0 && w.dropped.Load() > 0 {
			report(w.dropped.Swap(0))
		}
	}
}

// flush waits up to logFlushTimeout for the queue to drain, and reports whether it did.
func (w *logWriter) flush() bool {
	reached, timeout := make(chan struct{}), time.After(logFlushTimeout)
	select {
	case w.lines <- logLine{reached: reached}:
	case <-timeout:
		return false
	}
	select {
	case <-reached:
		return true
	case <-timeout:
		return false
	}
}
