package service

import (
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/persist"
)

// A data directory on tmpfs is recognized before it has been created.
func TestDataInMemory(t *testing.T) {
	if !persist.InMemory("/dev/shm") {
		t.Skip("skipped: /dev/shm is not a tmpfs")
	}
	for data, want := range map[string]bool{"/dev/shm/syncsh-missing/n1": true, "/proc/missing": false, "": false} {
		c := Config{Config: node.Config{Data: data}}
		if err := c.completeStorage(); err != nil || c.DataInMemory != want {
			t.Errorf("%q: got %v and %v, want %v", data, c.DataInMemory, err, want)
		}
	}
}
