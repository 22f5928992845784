package client

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// Two followers reach the leader, but not each other. The leader must not be removed, unless a
// learner that they reach takes its place.
func TestLeaderWithoutSuccessorIsNotRemoved(t *testing.T) {
	defer func(pause time.Duration) { successionPollPause = pause }(successionPollPause)
	successionPollPause = time.Millisecond

	statuses := []*NodeStatus{
		{Name: "n1", ID: "1", Role: "leader"},
		{Name: "n2", ID: "2", Role: "follower", Members: []Member{{ID: "3", Disconnected: true}}},
		{Name: "n3", ID: "3", Role: "follower"},
		{Name: "n4", ID: "4", Role: "learner"},
	}
	var changes atomic.Int32
	var members []Member
	for _, s := range statuses {
		s.Cluster, s.Leader = "c1", "n1"
		addr := startFakeNode(t, &wiretest.Node{}, s, func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
			changes.Add(1)
			return answerOK(b, r)
		})
		members = append(members, Member{Name: s.Name, ID: s.ID, Addr: addr, Role: "voter", Alive: true})
	}
	members[3].Role = "learner"
	statuses[0].Members = members
	c, ctx := dial(t, Config{Addrs: []string{members[0].Addr}}), context.Background()

	wantCode(t, c.RemoveMember(ctx, "1"), CodeBadArgument, "no TCP connection between n2 and n3")
	if changes.Load() != 0 {
		t.Error("the change was sent")
	}
	if err := c.ReplaceMember(ctx, "1", "4"); err != nil {
		t.Errorf("replacing the leader: %v", err)
	}
	if err := c.RemoveMember(ctx, "2"); err != nil {
		t.Errorf("removing a follower: %v", err)
	}
}
