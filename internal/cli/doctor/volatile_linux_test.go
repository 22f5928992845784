package doctor

import (
	"os"
	"strings"
	"testing"
)

// fsync is fast on tmpfs, but only because it does nothing.
func TestDataInMemory(t *testing.T) {
	if mounts, _ := os.ReadFile("/proc/mounts"); !strings.Contains(string(mounts), " /dev/shm tmpfs rw") {
		t.Skip("skipped: /dev/shm is not a writable tmpfs")
	}
	if c := disk("/dev/shm/absent/n1")[0]; c.Status != Warn || !strings.Contains(c.Seen, "in memory") {
		t.Errorf("got %+v", c)
	}
}
