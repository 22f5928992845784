package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/wire"
)

// The status of a node that has not applied a new setting describes the old one. The settings
// command must say that it could not check that node.
func TestSettingOnLaggingNode(t *testing.T) {
	t.Parallel()
	const id = "0000000000000001"
	for applied, want := range map[uint64]bool{7: false, 6: true} {
		status := &wire.NodeStatus{Name: "n1", ID: id, Leader: "n1", Commit: 7, Applied: applied, Members: []wire.MemberStatus{{Name: "n1", ID: id, Role: "voter"}}}
		addr := startMockNode(t, status, func(wire.Request) []byte { return codec.AppendUint(codec.AppendArrayLen(nil, 1), 7) })
		// The mock has no settings to print afterwards, so the exit code is of no interest.
		out, _ := exec.Command("syncsh", "settings", "call_bytes", "9000000", "-c", addr).CombinedOutput()
		if strings.Contains(string(out), "could not check the memory of n1") != want {
			t.Errorf("applied %d of 7:\n%s", applied, out)
		}
	}
}
