package clients

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// This test runs a Python and a TypeScript program that each start their own node with the client
// library's class LocalNode. The programs' clients are generated from Lua files, so no cluster
// needs to be running beforehand.
func TestClientsLocalNode(t *testing.T) {
	runLocalPrograms(t, "local", "../testdata/clients/local.lua", "counter", "queue")
}

// The generated clients can read the whole of a built-in dict, list or set, and the Python classes
// support the usual operators.
func TestClientsContainers(t *testing.T) {
	runLocalPrograms(t, "containers", "../../../../scripts/dict.lua", "list", "set")
}

// The generated clients warn of unknown options, and of a helper's calls that the cluster refused.
func TestClientsReportIgnoredInput(t *testing.T) {
	runLocalPrograms(t, "ignored", "../../../../scripts/lock.lua", "queue", "kv")
}

// A mirror gives a table the form that a query gives it, however its keys change.
func TestClientsMirrorsKeepForms(t *testing.T) {
	runLocalPrograms(t, "forms", "../../../../scripts/kv.lua")
}

// Threads, tasks and processes that share a hold are never inside its lock together.
func TestClientsSharedHold(t *testing.T) {
	runLocalPrograms(t, "sharedhold", "../../../../scripts/lock.lua", "queue")
}

// runLocalPrograms runs the Python and TypeScript versions of the named test program, with clients
// generated from the given scripts. Each version starts its own node. It must print "ok" and leave
// no temporary files behind.
func runLocalPrograms(t *testing.T, name string, scripts ...string) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 0)
	dir, commands := clienttest.WriteClients(c, name, scripts...)
	for _, script := range []string{"local.lua", "ignored.lua", "forms.lua"} {
		nodetest.CopyFile(t, "../testdata/clients/"+script, filepath.Join(dir, script))
	}
	for _, command := range commands {
		temp := t.TempDir()
		p := clienttest.StartProgram(c, dir, command, "PATH="+filepath.Dir(nodetest.Binary)+string(os.PathListSeparator)+os.Getenv("PATH"), "TMPDIR="+temp)
		if got := p.ReadLine(); got != "ok" {
			t.Errorf("%s printed %q", p.Name, got)
		}
		if left, _ := filepath.Glob(filepath.Join(temp, "syncsh*")); len(left) > 0 {
			t.Errorf("%s left %v", p.Name, left)
		}
	}
}
