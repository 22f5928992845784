//go:build unix

package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A node that has lost its data waits beside its backups, and gives the service manager a command. That command
// refuses to run before the node is stopped, and then brings back the data.
func TestLostClusterSaysWhatToType(t *testing.T) {
	t.Parallel()
	dir, addr := t.TempDir(), wiretest.Addrs(t, 1)[0]
	data := filepath.Join(dir, "the data")
	flags := []string{"--name", "n1", "--addr", addr, "--expect", "1", "--data", data, "--backup-to", filepath.Join(dir, "backups"), "counter"}
	node := startNodeWith(t, nil, flags...)
	node.AwaitLine(t, "backup verified")
	requireOutput(t, "1", "call", "counter", "inc", "-c", addr)
	node.Stop(t)
	if err := os.RemoveAll(data); err != nil {
		t.Fatal(err)
	}

	socket := filepath.Join(dir, "s")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	manager.SetReadDeadline(time.Now().Add(patience))
	node = startNodeWith(t, []string{"NOTIFY_SOCKET=" + socket}, flags...)
	var command string
	for message := make([]byte, 4096); command == ""; {
		n, err := manager.Read(message)
		if err != nil || !strings.HasPrefix(string(message[:n]), "STATUS=") {
			t.Fatalf("the service manager got %q and %v", message[:n], err)
		}
		_, command, _ = strings.Cut(string(message[:n]), "on one node only: ")
	}
	node.AwaitLine(t, `WARN msg="no cluster yet"`)
	if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err == nil || !strings.Contains(string(out), "stop the node") {
		t.Fatalf("beside the running node, %s gives %v and\n%s", command, err, out)
	}
	node.Stop(t)
	if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil || !strings.Contains(string(out), "last uploaded by n1 at "+addr) {
		t.Fatalf("%s gives %v and\n%s", command, err, out)
	}
	startNodeWith(t, nil, flags...).AwaitLine(t, "msg=ready")
	requireOutput(t, "2", "call", "counter", "inc", "-c", addr)
}
