package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// This test runs a Python and a TypeScript program that each start their own node with the client
// library's class LocalNode. The programs' clients are generated from Lua files, so no cluster
// needs to be running beforehand.
func TestClientsLocalNode(t *testing.T) {
	runLocalPrograms(t, "local", "testdata/clients/local.lua", "counter", "queue")
}

// The generated clients can read the whole of a built-in dict, list or set, and the Python classes
// support the usual operators.
func TestClientsContainers(t *testing.T) {
	runLocalPrograms(t, "containers", "../../../scripts/dict.lua", "list", "set")
}

// runLocalPrograms runs the Python and TypeScript versions of the named test program, with clients
// generated from the given scripts. Each version starts its own node. It must print "ok" and leave
// no temporary files behind.
func runLocalPrograms(t *testing.T, name string, scripts ...string) {
	needClients(t)
	c := newCluster(t, 0)
	dir, commands := c.writeClients(name, scripts...)
	copyFile(t, "testdata/clients/local.lua", filepath.Join(dir, "local.lua"))
	for _, command := range commands {
		temp := t.TempDir()
		p := c.startProgram(dir, command, "PATH="+filepath.Dir(binary)+string(os.PathListSeparator)+os.Getenv("PATH"), "TMPDIR="+temp)
		if got := p.readLine(); got != "ok" {
			t.Errorf("%s printed %q", p.name, got)
		}
		if left, _ := filepath.Glob(filepath.Join(temp, "syncsh*")); len(left) > 0 {
			t.Errorf("%s left %v", p.name, left)
		}
	}
}
