package node

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/raft"
)

func raftStatus(n *Node) (s raft.Status) {
	onLoop(n, func(l *loop) { s = l.replica.Status() })
	return s
}

// awaitLeader returns the index of a node that leads and has heard from all of its followers.
func awaitLeader(t *testing.T, nodes []*Node) (i int, s raft.Status) {
	t.Helper()
	awaitCondition(t, "a leader", func() bool {
		i = slices.IndexFunc(nodes, func(n *Node) bool {
			s = raftStatus(n)
			return s.State == raft.Leader && !slices.ContainsFunc(s.Followers, func(f raft.FollowerStatus) bool { return f.Match < s.LastIndex })
		})
		return i >= 0
	})
	return i, s
}

// Nodes that stop together keep running while they leave gossip. They must not pass leadership
// back and forth meanwhile, and the last leader must not warn that the others have gone.
func TestWholeClusterStopsQuietly(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var logs [3]logLines
		nodes, _ := startThree(t, func(i int, cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&logs[i], nil)) })
		_, before := awaitLeader(t, nodes)
		for _, n := range nodes {
			n.awaitLeave(context.Background())
		}
		time.Sleep(500 * time.Millisecond)
		i, after := awaitLeader(t, nodes)
		// Each node may offer leadership to both others. The rest allows for elections on a busy host.
		if terms := after.Term - before.Term; terms > 12 {
			t.Errorf("stopping took %d terms", terms)
		}

		start := len(logs[i].String())
		nodes[(i+1)%3].Kill()
		nodes[(i+2)%3].Kill()
		awaitCondition(t, "the leader to step down", func() bool { return raftStatus(nodes[i]).State != raft.Leader })
		nodes[i].Kill()
		if log := logs[i].String()[start:]; strings.Contains(log, "level=WARN msg=raft") {
			t.Errorf("the last leader warned:\n%s", log)
		}
	})
}

// If the leader's first choice is stopping too, leadership must still reach the voter that stays.
func TestLeadershipReachesTheVoterThatStays(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, _ := startThree(t, nil)
		i, s := awaitLeader(t, nodes)
		byID := func(id raft.ID) *Node {
			return nodes[slices.IndexFunc(nodes, func(n *Node) bool { return n.ID() == id })]
		}
		byID(s.Followers[0].ID).awaitLeave(context.Background())
		nodes[i].awaitLeave(context.Background())
		stays := byID(s.Followers[1].ID)
		awaitCondition(t, "the remaining voter to lead", func() bool { return raftStatus(stays).State == raft.Leader })
		if terms := raftStatus(stays).Term - s.Term; terms > 8 {
			t.Errorf("the transfer took %d terms", terms)
		}
	})
}

// A node that is stopped while it waits for a cluster has no replica, whatever input is still waiting.
func TestStopBeforeThereIsACluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for range 30 {
			n := startNode(t, Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 3})
			n.inbox.do(func(l *loop) {
				l.cancel()
				l.inbox.wake.set()
			})
			<-n.Done()
			if n.Err() != nil {
				t.Fatal(n.Err())
			}
		}
	})
}
