package node

import (
	"fmt"
	"os"

	"github.com/syncsh/syncsh/internal/server/heap"
)

// processBytes returns the resident memory of the process or, without /proc, what Go's runtime holds.
func processBytes() int64 {
	text, _ := os.ReadFile("/proc/self/statm") // on failure, it can't be scanned
	var mapped, resident int64
	if _, err := fmt.Sscan(string(text), &mapped, &resident); err != nil {
		return heap.Held()
	}
	return resident * int64(os.Getpagesize())
}
