package node

import (
	"bytes"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/server/replica"
)

// MisreadEntries makes a leader's state diverge while its log stays intact, as faulty memory would. While armed
// is set, it executes each entry with right replaced by wrong, which must be as long. The call must print.
func (c *Config) MisreadEntries(armed *atomic.Bool, right, wrong string) {
	var repair func()
	c.onWork = func(w *replica.Work) {
		if data := w.Entry.Data; w.Kind == replica.WorkApply && armed.Load() && bytes.Contains(data, []byte(right)) {
			w.Entry.Data = bytes.ReplaceAll(data, []byte(right), []byte(wrong))
			repair = func() { w.Entry.Data = data }
		}
	}
	c.Print = func(string, string) {
		if repair != nil {
			repair()
			repair = nil
		}
	}
}
