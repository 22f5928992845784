package upgrade

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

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

// startReleasedTally is like startTally, with the clients that a release generates.
func startReleasedTally(c *nodetest.Cluster, released string) []*clienttest.Program {
	dir := c.T.TempDir()
	clienttest.GenerateWith(c, released, dir)
	for _, name := range []string{"tally.py", "tally.ts"} {
		nodetest.CopyFile(c.T, filepath.Join("../testdata/clients", name), filepath.Join(dir, name))
	}
	return clienttest.StartPrograms(c, dir, clienttest.CompileClients(c, dir, "tally"))
}
