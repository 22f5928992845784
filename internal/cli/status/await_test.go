package status

import (
	"testing"

	"github.com/syncsh/syncsh/client"
)

// Two followers reach the leader, but not each other. The leader must not be stopped.
func TestFollowersThatCannotElect(t *testing.T) {
	s := &client.Status{Health: client.Healthy, Leader: "n1", Tolerates: 1, Nodes: []client.StatusNode{
		{Name: "n1", ID: "1", Role: "leader", Alive: true},
		{Name: "n2", ID: "2", Role: "follower", Alive: true, Disconnected: []string{"3"}},
		{Name: "n3", ID: "3", Role: "follower", Alive: true},
	}}
	if lacking(s, 1) == "" || lacking(s, 0) != "" {
		t.Errorf("--tolerates 1: %q; without it: %q", lacking(s, 1), lacking(s, 0))
	}
}
