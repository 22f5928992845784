package main

import (
	"bytes"
	"os/exec"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
)

// Removing the only member with a backup destination ends the scheduled backups, which gets a warning.
func TestRemovingTheLastBackupNode(t *testing.T) {
	t.Parallel()
	c := newFaultCluster(t, 1, node.Config{})
	names := []string{"spare", "last"}
	for _, name := range names {
		n := cluster.Launch(t, node.Config{Name: name, Addr: "127.0.0.1:0", Join: c.addrs})
		n.ReportBackup(client.BackupStatus{})
	}
	c.eventually(func() error {
		return checkFaultReported(0, `(?s)last.*spare|spare.*last`, "status", "-c", c.addrs[0])
	})
	for _, name := range names {
		var out []byte
		c.eventually(func() (err error) { // the leader makes one change at a time
			out, err = exec.Command("syncsh", "member", "remove", name, "-c", c.addrs[0], "--timeout", patience.String()).CombinedOutput()
			return err
		})
		if warns := bytes.Contains(out, []byte("scheduled backups have stopped")); warns != (name == "last") {
			t.Errorf("removing %s:\n%s", name, out)
		}
	}
}
