package space

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/persist"
)

func TestDirs(t *testing.T) {
	const memory = "/dev/shm"
	if !persist.InMemory(memory) || !isWritable(memory) {
		t.Skip("skipped: /dev/shm is not a writable tmpfs")
	}
	const disk = "/var/tmp"
	if persist.InMemory(disk) || !isWritable(disk) {
		t.Skip("skipped: /var/tmp is not a writable disk")
	}
	missing := filepath.Join(t.TempDir(), "missing")
	defer Prefer()
	for _, c := range []struct{ name, tmpdir, preferred, data, want string }{
		{"TMPDIR is used even if it is in memory", memory, disk, disk, memory},
		{"a container has only its data directory", missing, "", disk, disk},
		{"a disk precedes memory", missing, memory, disk, disk},
		{"memory is better than nothing", missing, missing, memory, memory},
		{"a restore's directory precedes the system's", "", disk + "/.", "", disk + "/."},
	} {
		t.Setenv("TMPDIR", c.tmpdir)
		t.Setenv("SYNCSH_DATA", c.data)
		Prefer(c.preferred)
		if got := Dirs(); got[0] != c.want || slices.Contains(got, "") {
			t.Errorf("%s: got %q, want %s first", c.name, got, c.want)
		}
	}
}
