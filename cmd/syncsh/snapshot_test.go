package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A snapshot succeeds with a warning if the node's state may be the one that has diverged.
func TestSnapshotOfAnUndecidedNode(t *testing.T) {
	t.Parallel()
	for _, undecided := range []bool{false, true} {
		status, err := wire.EncodeNodeStatus(&wire.NodeStatus{Name: "n1", Leader: "n1", Undecided: undecided})
		if err != nil {
			t.Fatal(err)
		}
		node := &wiretest.Node{Handle: func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
			values := codec.AppendUint(codec.AppendArrayLen(nil, 1), 7)
			if r.Op == wire.OpStatus {
				values = codec.AppendBytes(codec.AppendArrayLen(nil, 1), status)
			}
			return wire.AppendReply(b, r.ID, command.AppendOK(nil, 7, values))
		}}
		addr, err := node.Start()
		if err != nil {
			t.Fatal(err)
		}
		defer node.Stop()
		out, err := exec.Command("syncsh", "snapshot", "-c", addr).CombinedOutput()
		if err != nil || strings.Contains(string(out), "the voters' states differ") != undecided {
			t.Errorf("undecided %v: %v\n%s", undecided, err, out)
		}
	}
}
