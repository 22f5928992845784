package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/zones"
)

// On a host whose tzdata is missing or names no release, an update uses the rules of this build.
// Naming such a directory is an error, because the operator expects its rules.
func TestZonesUpdateWithoutHostRelease(t *testing.T) {
	alpine := t.TempDir()
	if err := os.WriteFile(filepath.Join(alpine, "zone.tab"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{alpine, filepath.Join(alpine, "missing")} {
		if got, err := newerOnHost(zones.BuiltIn(), dir, nil); err != nil || got != zones.BuiltIn() {
			t.Errorf("%s as the default: got release %q and error %v, want the built-in rules", dir, got.Release, err)
		}
		if _, err := newerOnHost(zones.BuiltIn(), dir, []string{dir}); err == nil {
			t.Errorf("%s as an argument: got no error", dir)
		}
	}
}
