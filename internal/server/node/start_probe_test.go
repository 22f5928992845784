package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/socket"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// readFiles returns the contents of a directory's files, by name.
func readFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	held := map[string]string{}
	for _, e := range entries {
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		held[e.Name()] = string(b)
	}
	return held
}

func sameFiles(a, b map[string]string) bool {
	for name, text := range a {
		if b[name] != text {
			return false
		}
	}
	return len(a) == len(b)
}

// dialAddrs connects a client to the nodes at the given addresses.
func dialAddrs(t *testing.T, addrs ...string) *client.Client {
	t.Helper()
	cl, err := client.Dial(context.Background(), client.Config{Addrs: addrs, Timeout: patience, Dial: memnet.Dialer(t)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	return cl
}

// startSingleNodeAt starts a single-node cluster on addr.
func startSingleNodeAt(t *testing.T, name, addr string) *Node {
	t.Helper()
	n := startNode(t, Config{Name: name, Addr: addr, Data: t.TempDir(), Expect: 1})
	t.Cleanup(n.Kill)
	await(t, n)
	return n
}

// The data directory is created only after all startup checks have passed.
func TestRefusedStartLeavesNothing(t *testing.T) {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	for name, cfg := range map[string]Config{
		"TCP port in use":    {Addr: tcp.Addr().String()},
		"UDP port in use":    {Addr: udp.LocalAddr().String()},
		"port out of range":  {Addr: "127.0.0.1:99999"},
		"advertised no port": {Addr: "127.0.0.1:0", Advertise: "foo"},
		"advertised nowhere": {Addr: "127.0.0.1:0", Advertise: "0.0.0.0:7400"},
		"join without port":  {Addr: "127.0.0.1:0", Join: []string{"foo"}},
		"blank in the name":  {Addr: "127.0.0.1:0", Name: "a b"},
		"slash in the name":  {Addr: "127.0.0.1:0", Name: "a/b"},
		"negative entries":   {Addr: "127.0.0.1:0", SnapshotEntries: -1},
		"negative interval":  {Addr: "127.0.0.1:0", SnapshotInterval: -1},
		"negative flush":     {Addr: "127.0.0.1:0", FlushInterval: -1},
	} {
		cfg.Data = filepath.Join(t.TempDir(), "new")
		if cfg.Name == "" {
			cfg.Name = "typo"
		}
		if n, err := Start(cfg); err == nil {
			n.Kill()
			t.Errorf("%s: started", name)
		} else if strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: more than a line: %v", name, err)
		}
		if _, err := os.Stat(cfg.Data); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: the directory was made: %v", name, err)
		}
	}
}

// A node listens on the same port number for TCP and UDP. Given port 0, the operating system may
// choose a TCP port whose UDP counterpart is in use. The node must then try another port.
func TestChosenPort(t *testing.T) {
	for range 500 {
		p, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
	}
	// With 500 UDP ports in use, about one in fifty of the nodes below first gets a TCP port whose
	// UDP counterpart is taken.
	for range 500 {
		n := &Node{cfg: Config{Addr: "127.0.0.1:0", Network: socket.System{}}}
		if err := n.listen(); err != nil {
			t.Fatal(err)
		}
		n.listener.Close()
		n.packets.Close()
	}
}

// A node is told to join a different cluster than the one that its data directory belongs to. It
// must refuse to start, without changing the directory. However, it must start if at least one of
// the join addresses belongs to its own cluster.
func TestAnotherClusterRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 3)
		other := startSingleNodeAt(t, "m1", addrs[0])
		own := startSingleNodeAt(t, "n1", addrs[1])
		cfg := Config{Name: "n2", Addr: addrs[2], Data: t.TempDir(), Join: []string{addrs[1]}}
		n2 := startNode(t, cfg)
		await(t, n2)
		stop(t, n2)

		before := readFiles(t, cfg.Data)
		cfg.Join = []string{addrs[0]}
		_, err := tryStart(t, cfg)
		if !errors.Is(err, ErrRefused) || !errors.Is(err, ErrOtherCluster) {
			t.Fatalf("started with the data of another cluster: %v", err)
		}
		for _, want := range []string{cfg.Data, own.Cluster(), other.Cluster(), addrs[0]} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q does not name %s", err, want)
			}
		}
		if !sameFiles(before, readFiles(t, cfg.Data)) {
			t.Error("the refused start changed the directory")
		}

		// Join with one address of the node's own cluster and one of the other cluster.
		cfg.Join = addrs[:2]
		n2 = startNode(t, cfg)
		defer n2.Kill()
		await(t, n2)
		// Kill the only other node of n2's cluster, so that only the foreign cluster responds at the
		// join addresses. A foreign cluster only prevents a start, so the running n2 must not exit.
		own.Kill()
		awaitStatus(t, dialAddrs(t, addrs[2]), "the leader gone", func(s *client.Status) bool { return s.Leader == "" })
		select {
		case <-n2.Done():
			t.Fatalf("ended by a stale address: %v", n2.Err())
		default:
		}

		// A start fails now, but not for good: the silent member may come back.
		n2.Kill()
		if _, err := tryStart(t, cfg); !errors.Is(err, ErrRefused) || errors.Is(err, ErrOtherCluster) {
			t.Errorf("while its own member is down: %v; want a refusal that is not ErrOtherCluster", err)
		}
	})
}

// At startup, a node asks each join address which cluster it belongs to. The node must refuse to
// start only if some response names a foreign cluster and none names the node's own, regardless of
// the order of the responses.
func TestForeignClusterResponses(t *testing.T) {
	own, foreign := answer{welcome: wire.Welcome{Cluster: "a"}}, answer{welcome: wire.Welcome{Cluster: "b"}}
	noCluster := answer{}
	for name, k := range map[string]struct {
		cluster     string
		answers     []answer
		wantRefused bool
	}{
		"nobody":            {"a", nil, false},
		"own":               {"a", []answer{own}, false},
		"other":             {"a", []answer{foreign}, true},
		"other, then own":   {"a", []answer{foreign, own}, false},
		"own, then other":   {"a", []answer{own, foreign}, false},
		"without a cluster": {"a", []answer{noCluster}, false},
		"new here":          {"", []answer{foreign}, false},
	} {
		n := &Node{cfg: Config{Names: FlagNames}}
		n.cluster.Store(&k.cluster)
		if err := n.foreign(k.answers, 0); errors.Is(err, ErrRefused) != k.wantRefused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A new node must be refused if a running node already has its name. However, a node that has lost
// its data may rejoin under its old name.
func TestDuplicateMemberName(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 4)
		first := Config{Name: "n1", Addr: addrs[0], Data: t.TempDir(), Expect: 1, Join: []string{addrs[3]}}
		if _, err := tryStart(t, first); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "to create a new one remove --join") {
			t.Errorf("a blank node beside a silent join address: %v", err)
		}
		alone := first
		alone.Join = nil
		n1 := startNode(t, alone)
		await(t, n1)
		n1.Kill()
		n1 = startNode(t, first)
		defer n1.Kill()
		await(t, n1)
		n2 := startNode(t, Config{Name: "n2", Addr: addrs[1], Data: t.TempDir(), Join: addrs[:1]})
		defer n2.Kill()
		await(t, n2)
		cl := dialAddrs(t, addrs[0])

		quiet := slog.New(slog.DiscardHandler)
		cfg := Config{Name: "n2", Addr: addrs[2], Data: filepath.Join(t.TempDir(), "new"), Join: addrs[:1], Logger: quiet}
		for name, taken := range map[string]string{"n1": addrs[0], "n2": addrs[1]} {
			cfg.Name = name
			if _, err := tryStart(t, cfg); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), taken) {
				t.Errorf("a second %s was started: %v", name, err)
			}
			if _, err := os.Stat(cfg.Data); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("a second %s: the directory was made: %v", name, err)
			}
		}

		// The new node has no address to join, so it can't check at startup whether its name is taken.
		// The leader refuses it once the cluster discovers it.
		duplicate := startNode(t, Config{Name: "n2", Addr: addrs[3], Data: t.TempDir(), Logger: quiet})
		select {
		case <-duplicate.Done():
			if err := duplicate.Err(); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), addrs[1]) {
				t.Errorf("the second n2 ended with %v", err)
			}
		case <-duplicate.Ready():
			duplicate.Kill()
			t.Error("a second n2 was let in")
		case <-time.After(patience):
			duplicate.Kill()
			t.Fatal("the second n2 waits for ever")
		}
		if m, err := cl.Members(context.Background()); err != nil || len(m) != 2 {
			t.Fatalf("members %+v, %v", m, err)
		}

		n2.Kill() // simulate data loss: n2 restarts below with an empty data directory
		restarted := startNode(t, Config{Name: "n2", Addr: addrs[1], Data: t.TempDir(), Join: addrs[:1]})
		defer restarted.Kill()
		await(t, restarted)
		awaitStatus(t, cl, "the new n2 in the place of the old", func(s *client.Status) bool {
			return len(s.Nodes) == 2 && s.Nodes[1].ID == restarted.ID().String() && s.Nodes[1].Alive
		})
	})
}

// The autopilot, which normally replaces lost voters, is turned off. A voter that restarts without
// its data must then join as a new learner under its old name. Its old member id remains a voter
// until an operator replaces it.
func TestNameOfALostVoter(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		nodes, addrs := startThree(t, func(_ int, cfg *Config) { cfg.Data = "" })
		cl := dialAddrs(t, addrs[0], addrs[1])
		if err := cl.SetSetting(ctx, "autopilot", 0); err != nil {
			t.Fatal(err)
		}
		oldID := nodes[2].ID().String()
		nodes[2].Kill()
		restarted := startNode(t, Config{Name: "n3", Addr: addrs[2], Expect: 3, Join: addrs[:1]})
		defer restarted.Kill()
		await(t, restarted)
		count := func(s *client.Status) (voters, alive int) {
			for _, n := range s.Nodes {
				if n.Name == "n3" && n.ID == oldID && !n.Alive {
					voters++
				}
				if n.Name == "n3" && n.ID == restarted.ID().String() && n.Alive && n.Role == "learner" {
					alive++
				}
			}
			return voters, alive
		}
		awaitStatus(t, cl, "the new n3 beside the old", func(s *client.Status) bool {
			voters, alive := count(s)
			return s.Health == client.Degraded && len(s.Nodes) == 4 && s.Voters == 3 && voters == 1 && alive == 1
		})
		joined := dialAddrs(t, addrs[2])
		awaitStatus(t, cl, "the new n3 to be caught up and not ready", func(*client.Status) bool {
			own, err := joined.NodeStatus(ctx)
			return err == nil && strings.Contains(own.NotReady, "has not been promoted yet")
		})
		// Retry the replacement until the new node has caught up.
		for err := cl.ReplaceMember(ctx, oldID, restarted.ID().String()); err != nil; err = cl.ReplaceMember(ctx, oldID, restarted.ID().String()) {
			if !strings.Contains(err.Error(), "has not caught up") {
				t.Fatal(err)
			}
			time.Sleep(TickInterval)
		}
		awaitStatus(t, cl, "three voters", func(s *client.Status) bool { return s.Voters == 3 && s.Healthy })
	})
}
