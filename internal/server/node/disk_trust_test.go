package node

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// simulateReboot changes the boot id in the marker file that a node writes with async durability,
// so that the host appears to have rebooted.
func simulateReboot(t *testing.T, data string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(data, asyncFile), []byte("another boot\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readAsyncMarker(data string) string {
	b, err := os.ReadFile(filepath.Join(data, asyncFile))
	if err != nil {
		return ""
	}
	return string(b)
}

// With async durability, a node writes a marker file to record that its log may be incomplete after
// a crash. The marker must survive a kill and a failed start, and only a clean stop removes it. A
// cluster's only voter must become the leader despite the marker (scenario 56 in raft/testdata/README.md).
func TestAsyncMark(t *testing.T) {
	data := t.TempDir()
	cfg := Config{Name: "solo", Single: true, Data: data, Durability: "async"}
	n := startNode(t, cfg)
	await(t, n)
	n.Kill()
	if readAsyncMarker(data) == "" {
		t.Fatal("a kill removed the mark")
	}

	simulateReboot(t, data)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	taken := cfg
	taken.Addr, taken.Logger = l.Addr().String(), slog.New(slog.DiscardHandler)
	if _, err := Start(taken); err == nil {
		t.Fatal("started on a port in use")
	}
	if got := readAsyncMarker(data); got != "another boot\n" {
		t.Fatalf("a start that failed left the mark %q", got)
	}

	cfg.Logger = slog.New(slog.DiscardHandler)
	n = startNode(t, cfg)
	await(t, n) // the only voter must lead despite the marker, because no other node can
	var status wire.NodeStatus
	n.addAlarms(&status)
	if len(status.Alarms) != 1 || status.Alarms[0].Name != wire.AlarmCallsLost {
		t.Errorf("alarms after the crash: %+v", status.Alarms)
	}
	stop(t, n)
	if got := readAsyncMarker(data); got != "" {
		t.Fatalf("a clean stop left the mark %q", got)
	}
}

// With async durability, a marker file records that a node's log may have lost entries in a crash.
// In a cluster of several voters, the node must keep that marker until it has caught up with the
// leader. Until then, even a clean stop must not remove the marker.
func TestAsyncMarkerIsKeptUntilCaughtUp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 3)
		quiet := slog.New(slog.DiscardHandler)
		var configs []Config
		var nodes []*Node
		for i, addr := range addrs {
			configs = append(configs, Config{
				Name: addr, Addr: addr, Data: t.TempDir(), Expect: 3, Join: []string{addrs[(i+1)%3]}, Durability: "async", Logger: quiet,
			})
			nodes = append(nodes, startNode(t, configs[i]))
		}
		for _, n := range nodes {
			await(t, n)
		}
		for _, n := range nodes {
			n.Kill()
		}
		data := configs[0].Data
		simulateReboot(t, data)
		n := startNode(t, configs[0]) // the other two are down, so it can't catch up
		stop(t, n)
		if got := readAsyncMarker(data); got != "another boot\n" {
			t.Fatalf("a stop before the log was filled up left the mark %q", got)
		}
	})
}

// A leader says only once that a node's log lacks acknowledged entries. The node must still abstain
// after a restart.
func TestReportedLossOutlivesARestart(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, _ := startThree(t, func(_ int, cfg *Config) { cfg.Logger = slog.New(slog.DiscardHandler) })
		n, leader := nodes[0], nodes[1]
		leader.Kill()
		nodes[2].Kill()
		onLoop(n, func(l *loop) {
			heartbeat := raft.Message{Kind: raft.MsgHeartbeat, From: leader.id, To: n.id, Term: l.replica.Term() + 1, LogIndex: 999, Stream: 1}
			if err := l.replica.Step(wire.PeerMessage{From: leader.id, Raft: &heartbeat}, nil); err != nil {
				t.Error(err)
			}
		})
		onLoop(n, func(*loop) {})
		stop(t, n)
		if !raftStatus(startUntilCleanup(t, n.cfg)).Untrusted {
			t.Error("the node votes again after a restart")
		}
	})
}
