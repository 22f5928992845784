package syncsh_test

import (
	"testing"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/memory"
)

// Without Config.Memory, the quota is a quarter of the process's memory, as for syncsh node.
func TestDefaultQuota(t *testing.T) {
	c := clientOf(t, startNode(t, syncsh.Config{Library: []string{"queue"}}))
	status := awaitStatus(t, c, func(s *client.NodeStatus) bool { return s.State != nil && s.State.Quota > 0 })
	if got, most := int64(status.State.Quota), memory.Available()/4; got > most {
		t.Errorf("the quota is %d, want at most %d", got, most)
	}
}
