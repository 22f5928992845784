package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// releasedBinaries returns the binaries that `make upgrade` has built from the commits of releases,
// from the last release to the oldest. Each is in the root of its source tree.
func releasedBinaries(t *testing.T) []string {
	binaries := strings.Fields(os.Getenv("RELEASES"))
	if len(binaries) == 0 {
		t.Skip("needs the released binaries: make upgrade")
	}
	return binaries
}

// lastRelease returns the binary of the only release whose nodes and clients must work with this build's.
func lastRelease(t *testing.T) string { return releasedBinaries(t)[0] }

// machineVersion returns the highest state machine version that a syncsh binary supports.
func machineVersion(t *testing.T, binary string) int {
	var version struct{ Machine int }
	out, err := exec.Command(binary, "version", "--json").Output()
	if err == nil {
		err = json.Unmarshal(out, &version)
	}
	if err != nil {
		t.Fatal(err)
	}
	return version.Machine
}

// generateWith writes the Python and TypeScript clients that a release generates for the cluster's objects.
func (c *cluster) generateWith(released, dir string) {
	c.t.Helper()
	old := *c
	old.cli = released
	for _, language := range []string{"py", "ts"} {
		old.syncsh("generate", language, "-o", filepath.Join(dir, "syncsh."+language), "-c", c.connect())
	}
}

// startReleasedTally is like startTally, with the clients that a release generates.
func (c *cluster) startReleasedTally(released string) []*program {
	dir := c.t.TempDir()
	c.generateWith(released, dir)
	for _, name := range []string{"tally.py", "tally.ts"} {
		copyFile(c.t, filepath.Join("testdata/clients", name), filepath.Join(dir, name))
	}
	return c.startPrograms(dir, c.compileClients(dir, "tally"))
}
