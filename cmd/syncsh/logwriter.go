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
// the lines, which are dropped if the reader falls too far behind or has gone away.
type logWriter struct {
	lines   chan logLine
	bytes   atomic.Int64 // total size of the queued lines
	dropped atomic.Int64 // lines dropped since the last report
}

// A logLine is a line of text, or a marker from flush whose channel the writer closes.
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

// copyTo writes the lines to out for the rest of the process. Once the reader has caught
// up again, report receives the number of lines that it missed.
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

// flush reports whether the queued lines were written within logFlushTimeout.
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
