package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// startThreeInMemory is like startThree for nodes without data directories that know all addresses.
func startThreeInMemory(t *testing.T) (nodes []*Node, configs []Config) {
	t.Helper()
	nodes, addrs := startThree(t, func(_ int, cfg *Config) {
		cfg.Data = ""
		configs = append(configs, *cfg)
	})
	for i := range configs {
		configs[i].Join = addrs
	}
	return nodes, configs
}

func startUntilCleanup(t *testing.T, cfg Config) *Node {
	t.Helper()
	n := startNode(t, cfg)
	t.Cleanup(n.Kill)
	return n
}

// awaitNodeStatus waits until the node's status satisfies a condition.
func awaitNodeStatus(t *testing.T, n *Node, what string, holds func(*client.NodeStatus) bool) {
	t.Helper()
	cl := dial(t, n)
	defer cl.Close()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		s, err := cl.NodeStatus(context.Background())
		if err == nil && holds(s) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: %s never held: %+v, %v", n.Name(), what, s, err)
		}
	}
}

func awaitReason(t *testing.T, n *Node, words string) {
	t.Helper()
	awaitNodeStatus(t, n, words, func(s *client.NodeStatus) bool { return strings.Contains(s.Waits, words) })
}

// Two of three members restart without their data and meet the third, which then restarts too. The
// new nodes bootstrap another cluster, whether or not they have data directories.
func TestRestartedMembersBootstrapAgain(t *testing.T) {
	effort.Long(t)
	for _, durability := range []string{"memory", "fsync"} {
		memnet.Run(t, durability, func(t *testing.T) {
			nodes, configs := startThreeInMemory(t)
			old := nodes[0].Cluster()
			if durability == "fsync" {
				for i := range configs {
					configs[i].Data = t.TempDir()
				}
			}
			nodes[0].Kill()
			nodes[1].Kill()
			for i := range 2 {
				nodes[i] = startUntilCleanup(t, configs[i])
				awaitReason(t, nodes[i], "cluster "+old+" has no leader to admit this node")
			}
			awaitNodeStatus(t, nodes[2], "the alarm", func(s *client.NodeStatus) bool {
				return slices.ContainsFunc(s.Alarms, func(a client.Alarm) bool {
					return a.Name == wire.AlarmMembersLost && strings.HasSuffix(a.Text, ": n1 n2")
				})
			})
			nodes[2].Kill()
			nodes[2] = startUntilCleanup(t, configs[2])
			for _, n := range nodes {
				await(t, n)
				if n.Cluster() == old || n.Cluster() != nodes[0].Cluster() {
					t.Errorf("%s is in cluster %s; the old one was %s", n.Name(), n.Cluster(), old)
				}
			}
		})
	}
}

// A cluster is down while three new nodes wait to join it. They must not bootstrap another, even
// after they have restarted together, and join it once it is back.
func TestNewNodesAwaitAnAbsentCluster(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		var configs []Config
		old, addrs := startThree(t, func(_ int, cfg *Config) { configs = append(configs, *cfg) })
		cluster := old[0].Cluster()
		old[0].Kill()
		old[1].Kill()
		var added []*Node
		newAddrs := memnet.Addrs(t, 3)
		for i, addr := range newAddrs {
			n := startUntilCleanup(t, Config{Name: fmt.Sprintf("new%d", i), Addr: addr, Data: t.TempDir(), Expect: 3, Join: slices.Concat(addrs, newAddrs)})
			awaitReason(t, n, "has no leader to admit this node")
			added = append(added, n)
		}
		stop(t, old[2])
		for _, n := range added {
			n.Kill()
		}
		for i, n := range added {
			added[i] = startUntilCleanup(t, n.cfg)
		}
		for _, n := range added {
			awaitReason(t, n, "stop all of new0 new1 new2 and then start them again without data")
		}
		for _, cfg := range configs {
			startUntilCleanup(t, cfg)
		}
		for _, n := range added {
			await(t, n)
			if n.Cluster() != cluster {
				t.Errorf("%s is in cluster %s, not in %s", n.Name(), n.Cluster(), cluster)
			}
		}
	})
}

// The leader removes one member at a time. Learners and observers without data that stop together
// must all leave nevertheless.
func TestNonVotersLeaveTogether(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 7)
		voter := startUntilCleanup(t, Config{Name: "voter", Addr: addrs[0], Data: t.TempDir(), Expect: 1})
		await(t, voter)
		var others []*Node
		for i, addr := range addrs[1:] {
			others = append(others, startUntilCleanup(t, Config{Name: fmt.Sprintf("n%d", i), Addr: addr, Observer: i%2 == 0, Join: addrs[:1]}))
		}
		for _, n := range others {
			await(t, n)
		}
		// Hold the leader up, so that it gets all the requests at once.
		voter.inbox.do(func(*loop) { time.Sleep(200 * time.Millisecond) })
		var stops sync.WaitGroup
		for _, n := range others {
			stops.Go(func() {
				if err := n.Stop(context.Background()); err != nil {
					t.Error(err)
				}
			})
		}
		stops.Wait()
		awaitNodeStatus(t, voter, "one member", func(s *client.NodeStatus) bool {
			return len(s.Members) == 1 && s.Members[0].Role == raft.Voter.String()
		})
	})
}

// A member that is still loading its log answers no gossip. A new node that could bootstrap alone
// must wait for it all the same.
func TestNewNodeAwaitsAStartingMember(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 2)
		cfg := Config{Name: "old", Addr: addrs[0], Data: t.TempDir(), Expect: 1}
		old := startUntilCleanup(t, cfg)
		await(t, old)
		stop(t, old)

		loading, loaded := make(chan struct{}), make(chan struct{})
		cfg.FS = pausedLoad{persist.OSFS(), sync.OnceFunc(func() {
			close(loading)
			<-loaded
		})}
		restarted := make(chan *Node)
		go func() {
			n, err := tryStart(t, cfg)
			if err != nil {
				t.Error(err)
			}
			restarted <- n
		}()
		<-loading
		added := startUntilCleanup(t, Config{Name: "new", Addr: addrs[1], Expect: 1, Join: addrs[:1]})
		time.Sleep(time.Second)
		close(loaded)
		defer (<-restarted).Kill()
		await(t, added)
		if added.Cluster() != old.Cluster() {
			t.Errorf("the new node is in cluster %s, not in %s", added.Cluster(), old.Cluster())
		}
	})
}

// pausedLoad is a file system that calls a function before it opens a log segment.
type pausedLoad struct {
	persist.FS
	pause func()
}

func (fs pausedLoad) Open(path string) (persist.File, error) {
	if strings.HasSuffix(path, ".wal") {
		fs.pause()
	}
	return fs.FS.Open(path)
}

// A node without data that is stopped before it has received the log leaves the cluster, whether or
// not it has heard that the leader admitted it.
func TestJoiningNodeLeaves(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 2)
		voter := startUntilCleanup(t, Config{Name: "voter", Addr: addrs[0], Data: t.TempDir(), Expect: 1})
		await(t, voter)
		admitted := func() bool { return len(raftStatus(voter).Config.Members) == 2 }
		var repaired atomic.Bool
		link := func(raft.ID) bool { return repaired.Load() || !admitted() }
		learner := startUntilCleanup(t, Config{Name: "learner", Addr: addrs[1], Join: addrs[:1], Link: link})
		awaitCondition(t, "the admission", admitted)
		time.AfterFunc(100*time.Millisecond, func() { repaired.Store(true) })
		stop(t, learner)
		awaitNodeStatus(t, voter, "one member", func(s *client.NodeStatus) bool { return len(s.Members) == 1 })
	})
}
