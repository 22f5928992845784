//go:build unix

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The commands that read history do so from S3. The node uploads at most one piece before it stops, so undo
// must read the mistake from the node's memory.
func TestHistoryCommandsReadDestination(t *testing.T) {
	t.Parallel()
	const prefix = "s3://" + s3test.Bucket + "/shop"
	mock := s3test.StartMock(t, s3test.Rules{})
	temp := t.TempDir()
	c := s3Commands{t, append(mock.Env(), "TMPDIR="+temp), wiretest.Addrs(t, 1)[0]}
	node := startNodeWith(t, mock.Env(), "--name", "n1", "--addr", c.addr, "--expect", "1", "--backup-to", prefix, "--backup-delay", "10m")
	node.AwaitLine(t, "backup verified")
	c.expect(exitOK, "deployed", "deploy", "counter")
	good := c.expect(exitOK, `\d+`, "exec", "counter:inc(5) return index()")
	mistake := c.expect(exitOK, `\d+`, "exec", "counter:inc(100) return index()")
	c.expect(exitOK, `^106\n`, "call", "counter", "inc")
	c.expect(exitOK, `106 -> 6`, "undo", mistake, "--data", prefix, "--yes")
	c.expect(exitOK, `^7\n`, "call", "counter", "inc")
	node.Stop(t)

	c.expect(exitOK, `(?m)^5$`, "at", good, "counter.value", "--data", prefix)
	c.expect(exitOK, `"verified":true`, "at", good, "--json", "--data", prefix)
	c.expect(exitOK, `(?m)^`+mistake+` .*inc\(100\)`, "blame", "counter.value", "--data", prefix)
	c.expect(exitOK, `counter.value +5 -> 7`, "diff", good, "now", "--data", prefix)
	c.expect(exitOK, `inc`, "trace", mistake, "--data", prefix)
	c.expect(exitOK, `4 calls .*: no differences`, "rehearse", "../../scripts/counter.lua", "--data", prefix)
	c.expect(exitOK, `restorable: index \d+ to \d+`, "verify", prefix)
	c.expect(exitUsage, "--at is empty", "restore", prefix, "--at", "", "--data", filepath.Join(t.TempDir(), "n1"))

	data := filepath.Join(t.TempDir(), "n1")
	c.expect(exitOK, `the state after index `+mistake+`,`, "restore", prefix, "--at", mistake, "--data", data, "--name", "n1", "--addr", c.addr)
	startNodeWith(t, nil, "--addr", c.addr, "--data", data).AwaitLine(t, "msg=ready")
	c.expect(exitOK, `^105\n`, "call", "counter", "get")
	c.expect(exitUsage, `has no backups of the cluster`, "undo", mistake, "--data", prefix)
	c.expect(exitOK, "loaded 1 object", "load", prefix, "counter", "--replace")
	c.expect(exitOK, `^7\n`, "call", "counter", "get")
	if left, _ := os.ReadDir(temp); len(left) > 0 {
		t.Errorf("%s was left behind", left[0].Name())
	}
}

// The newest state in a cluster's own log includes the mistake, so load requires a point.
func TestLoadFromOwnLog(t *testing.T) {
	t.Parallel()
	backups := t.TempDir()
	c := s3Commands{t, nil, wiretest.Addrs(t, 1)[0]}
	start := func(data string) *nodetest.Process {
		return startNodeWith(t, nil, "--name", "n1", "--addr", c.addr, "--expect", "1", "--data", data, "--backup-to", backups)
	}
	data := filepath.Join(t.TempDir(), "n1")
	node := start(data)
	node.AwaitLine(t, "backup verified")
	c.expect(exitOK, "deployed", "deploy", "counter")
	good := c.expect(exitOK, `\d+`, "exec", "counter:inc(5) return index()")
	c.expect(exitOK, `^105\n`, "call", "counter", "inc", "100")
	node.Stop(t) // which uploads the last calls
	start(data).AwaitLine(t, "msg=ready")
	c.expect(exitUsage, "choose a point with --at", "load", backups, "counter", "--replace")
	c.expect(exitOK, "the changes of .*1 later call", "load", backups, "--at", good, "counter", "--replace")
	c.expect(exitOK, `^5\n`, "call", "counter", "get")
}
