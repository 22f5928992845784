package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A snapshot, backup or export succeeds with a warning if the node's state may be the one that has
// diverged.
func TestCopyOfAnUndecidedNode(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "source.snap")
	meta, err := persist.WriteSnapshotFile(file, raft.SnapshotMeta{Index: 7, Term: 1}, func(io.Writer) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	respond := func(r wire.Request) []byte {
		switch r.Op {
		case wire.OpQuery:
			return command.AppendPageHead(nil, 0, 0, false, false, false, 0)
		case wire.OpBackup:
			if read, _ := wire.DecodeBackupRead(r.Payload); read.Backup != 0 {
				return wire.AppendBackupPart(nil, snapshot[read.Offset:])
			}
			return wire.AppendBackup(nil, wire.Backup{Backup: 1, Index: 7, Bytes: meta.Bytes, Sum: meta.Sum})
		}
		return codec.AppendUint(codec.AppendArrayLen(nil, 1), 7)
	}
	for _, undecided := range []bool{false, true} {
		addr := startMockNode(t, &wire.NodeStatus{Name: "n1", Leader: "n1", Undecided: undecided}, respond)
		for _, args := range [][]string{{"snapshot"}, {"backup", filepath.Join(t.TempDir(), "b.snap")}, {"export", "kv.data"}} {
			out, err := exec.Command("syncsh", append(args, "-c", addr)...).CombinedOutput()
			if err != nil || strings.Contains(string(out), "the voters' states differ") != undecided {
				t.Errorf("%s, undecided %v: %v\n%s", args[0], undecided, err, out)
			}
		}
	}
}

// startMockNode starts a node that always reports the given status, and returns its address. The
// respond function returns the result values for any other request.
func startMockNode(t *testing.T, status *wire.NodeStatus, respond func(wire.Request) []byte) string {
	t.Helper()
	encoded, err := wire.EncodeNodeStatus(status)
	if err != nil {
		t.Fatal(err)
	}
	node := &wiretest.Node{Handle: func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
		values := codec.AppendBytes(codec.AppendArrayLen(nil, 1), encoded)
		if r.Op != wire.OpStatus {
			values = respond(r)
		}
		return wire.AppendReply(b, r.ID, command.AppendOK(nil, 7, values))
	}}
	addr, err := node.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	return addr
}
