package clients

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// The Python client must keep its guarantees while its process forks, raises exceptions from signal
// handlers and closes event loops. Application servers such as gunicorn do those things. This test
// simulates them, whereas TestAppServers runs the real servers.
func TestPythonInAHostileProcess(t *testing.T) { runPythonChecks(t, "hosted.py") }

// A signal handler can raise anywhere in the client, even in a finally clause, or close it there.
// The client must keep the promise in sdk/python/README.md.
func TestPythonInterruptedAtEveryPoint(t *testing.T) { runPythonChecks(t, "interrupted.py") }

// runPythonChecks runs a program against one node. It prints a line for each check, and then "done".
func runPythonChecks(t *testing.T, program string) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	c := nodetest.NewCluster(t, 1, "--durability", "async")
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "kv", "lock", "queue", "-c", c.Connect())
	dir := t.TempDir()
	c.Syncsh("generate", "py", "-c", c.Connect(), "-o", filepath.Join(dir, "syncsh.py"))
	nodetest.CopyFile(t, "../testdata/clients/"+program, filepath.Join(dir, program))
	p := clienttest.StartProgram(c, dir, []string{"python3", program}, "SYNCSH_CONNECT="+c.Connect(), fmt.Sprint("NODE_PID=", c.Nodes[0].Pid()))
	// Each check prints a line, so that it has the timeout of readLine to itself.
	for line := p.ReadLine(); line != "done"; line = p.ReadLine() {
		if strings.HasSuffix(line, " passed") {
			t.Log(line)
		} else {
			t.Error(line)
		}
	}
}
