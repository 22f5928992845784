package nodetest

import (
	"os"

	"github.com/syncsh/syncsh/persist"
)

// UseDisk moves the temporary directories to a disk if they are in memory, as /tmp often is. A node there refuses a
// raised quota. A package whose tests raise one calls UseDisk before Main.
func UseDisk() {
	if persist.InMemory(os.TempDir()) {
		os.Setenv("TMPDIR", "/var/tmp")
	}
}
