package main

import (
	"bufio"
	"fmt"
	"io"
	"testing"
)

// If the program that reads the node's log output stalls, the log writer drops lines instead of
// blocking, and later reports how many it dropped.
func TestLogWriterDropsForStalledReader(t *testing.T) {
	t.Parallel()
	const written = 3 * logLinesMax
	w := newLogWriter()
	r, out := io.Pipe()
	defer r.Close()
	go w.copyTo(out, func(dropped int64) { fmt.Fprintln(w, "dropped", dropped) })
	for i := range written {
		fmt.Fprintln(w, "line", i)
	}
	if w.flush() {
		t.Error("flushed although nobody reads")
	}
	lines := bufio.NewScanner(r)
	for read := 0; lines.Scan(); read++ {
		var dropped int
		if _, err := fmt.Sscanf(lines.Text(), "dropped %d", &dropped); err == nil {
			if read < logLinesMax || read+dropped != written {
				t.Errorf("%d lines read and %d dropped of %d", read, dropped, written)
			}
			return
		}
	}
}
