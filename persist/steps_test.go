package persist

import (
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// incompressible returns n random bytes.
func incompressible(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// The spare segment and a snapshot are written while calls continue. Each is synced in steps, so that
// a sync of the log never waits for all of it.
func TestLargeFilesAreSyncedInSteps(t *testing.T) {
	const steps = 8
	for name, write := range map[string]func(*Dir){
		"spare segment": func(d *Dir) { d.createSpare(steps * stepBytes) },
		"snapshot":      func(d *Dir) { writeSnapshot(t, d, 1, incompressible(steps*stepBytes)) },
	} {
		m := NewMemFS()
		d, _ := mustOpen(t, testOptions(m))
		syncs := 0
		m.SetFault(func(_ int, op Op, path string) (int, error) {
			if op == OpSync && strings.HasSuffix(path, tmpSuffix) {
				syncs++
			}
			return 0, nil
		})
		write(d)
		if syncs < steps-1 || syncs > steps+1 {
			t.Errorf("%s: got %d syncs, want about %d", name, syncs, steps)
		}
	}
}

// A failed sync may have dropped what was written, although the next one succeeds. So it fails the snapshot.
func TestFailedStepFailsTheSnapshot(t *testing.T) {
	m := NewMemFS()
	d, _ := mustOpen(t, testOptions(m))
	w, err := d.CreateSnapshot(1, 1, raft.Configuration{})
	must(t, err)
	m.SetFault(func(_ int, op Op, _ string) (int, error) {
		if op == OpSync {
			return 0, syscall.EIO
		}
		return 0, nil
	})
	w.Write(incompressible(3 * stepBytes))
	m.SetFault(nil)
	if _, err := w.Finish(); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want the error of the sync", err)
	}
}
