package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
)

// An alarm raised for a one-time event expires after an hour. An alarm raised for an ongoing
// condition lasts until it is cleared, and setting it again does not increase its count.
func TestAlarmLifetimes(t *testing.T) {
	n := &Node{log: slog.New(slog.DiscardHandler)}
	reportedAlarms := func() []wire.Alarm {
		var s wire.NodeStatus
		n.addAlarms(&s)
		return s.Alarms
	}
	n.alarm("event", "once")
	n.setAlarm("condition", "first")
	n.setAlarm("condition", "second")
	for _, a := range n.alarms.kind {
		a.last = a.last.Add(-alarmKept - time.Second)
	}
	if got, want := reportedAlarms(), (wire.Alarm{Name: "condition", Text: "second", Count: 1}); len(got) != 1 || got[0] != want {
		t.Errorf("alarms after an hour: %+v, want %+v", got, want)
	}
	n.clearAlarm("condition")
	if got := reportedAlarms(); len(got) != 0 {
		t.Errorf("alarms after clearing: %+v", got)
	}
}

// A node that has just replayed its log must not pass for healthy before its status reflects that
// state: neither before the applier has reported it, nor before the next tick.
func TestStatusRightAfterReplay(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true})
		t.Cleanup(n.Kill)
		await(t, n)
		statuses := make(chan wire.NodeStatus, 1)
		n.inbox.do(func(l *loop) {
			applied := l.replica.Applied()
			applied.Halted = 1
			l.replica.Done(replica.Done{Applied: applied})
			statuses <- l.status()
		})
		s := <-statuses
		if s.CatchingUp || len(s.Alarms) != 1 || s.Alarms[0].Name != wire.AlarmMigrationHalted {
			t.Errorf("before the next tick: catching up %v, alarms %v", s.CatchingUp, s.Alarms)
		}

		barrier{n}.Reply(0, command.AppendOK(nil, s.Applied+1000, nil))
		n.inbox.do(func(l *loop) { statuses <- l.status() })
		if s := <-statuses; !s.CatchingUp || s.NotReady == "" {
			t.Errorf("before the applier's report: catching up %v, not ready %q", s.CatchingUp, s.NotReady)
		}
	})
}

// While a node replays its log, it passes through states that have ended. They must raise no alarm.
func TestReplayRaisesNoAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true})
		t.Cleanup(n.Kill)
		await(t, n)
		for _, want := range []int{0, 3} {
			statuses := make(chan wire.NodeStatus, 1)
			n.inbox.do(func(l *loop) {
				applied := l.replica.Applied()
				applied.Halted, applied.StuckTimers, applied.Suspended = 1, 1, "shop.lua"
				l.replica.Done(replica.Done{Applied: applied})
				l.isReady = want > 0
				statuses <- l.status()
				l.isReady = true
			})
			if s := <-statuses; len(s.Alarms) != want {
				t.Errorf("ready %v: got the alarms %v, want %d", want > 0, s.Alarms, want)
			}
		}
	})
}

// awaitAlarm waits until the client's node reports an alarm of the given kind, and returns the
// node's status. If wantRaised is false, it waits until that alarm is gone instead.
func awaitAlarm(t *testing.T, cl *client.Client, kind string, wantRaised bool) (s *client.NodeStatus) {
	t.Helper()
	awaitCondition(t, "the alarm "+kind+" to change", func() bool {
		var err error
		s, err = cl.NodeStatus(context.Background())
		return err == nil && slices.ContainsFunc(s.Alarms, func(a client.Alarm) bool { return a.Name == kind }) == wantRaised
	})
	return s
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A node whose data directory was deleted refuses writes, serves reads, and can still be
// backed up.
func TestDataDirectoryDeleted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ctx, dir := context.Background(), t.TempDir()
		n := startNode(t, Config{Name: "n1", Single: true, Data: dir})
		t.Cleanup(n.Kill)
		await(t, n)
		cl := dial(t, n)
		defer cl.Close()
		deploy(t, cl)
		_, err := cl.Call(ctx, "counter", "inc", 7)
		mustSucceed(t, err)

		mustSucceed(t, os.Rename(dir, filepath.Join(t.TempDir(), "gone")))
		if s := awaitAlarm(t, cl, "log_missing", true); s.Ready() || s.DiskFull != "" {
			t.Errorf("ready %v, disk full %q", s.Ready(), s.DiskFull)
		}
		if s, err := cl.Status(ctx); err != nil || s.Health != client.Unhealthy {
			t.Errorf("status %+v, %v", s, err)
		}
		short, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		if _, err := cl.Call(short, "counter", "inc"); err == nil {
			t.Error("a call was acknowledged")
		}
		v, err := cl.Query(ctx, "counter", "get")
		if got := mustSingleValue(t, v, err); got != int64(7) {
			t.Errorf("read %v", got)
		}
		short, cancel = context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		if _, err := cl.Snapshot(short); err == nil || n.rescued(0) {
			t.Error("a snapshot was taken, although no backup needs one")
		}
		file := filepath.Join(t.TempDir(), "backup")
		backup, err := os.Create(file)
		mustSucceed(t, err)
		defer backup.Close()
		info, err := cl.Backup(ctx, backup, nil)
		mustSucceed(t, err)
		meta, err := persist.CheckSnapshotFile(file, nil)
		if s, _ := cl.NodeStatus(ctx); err != nil || meta.Sum != info.Sum || uint64(meta.Index) != s.Applied {
			t.Errorf("backup at index %d of %d: %v", meta.Index, s.Applied, err)
		}
	})
}

// If a running node's snapshot file is deleted, the node must write a new snapshot, so that it can
// still restart later.
func TestSnapshotDeleted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir()}
		n := startNode(t, cfg)
		t.Cleanup(n.Kill)
		await(t, n)
		cl := dial(t, n)
		defer cl.Close()
		deploy(t, cl)
		_, err := cl.Snapshot(context.Background())
		mustSucceed(t, err)
		snapshots := func() []string {
			names, _ := filepath.Glob(filepath.Join(cfg.Data, "*.snap"))
			return names
		}
		mustSucceed(t, os.Remove(snapshots()[0]))
		awaitCondition(t, "a new snapshot", func() bool { return len(snapshots()) == 1 })
		awaitAlarm(t, cl, "log_missing", false)
		_, err = cl.Call(context.Background(), "counter", "inc")
		mustSucceed(t, err)
		stop(t, n)
		again := startNode(t, cfg)
		t.Cleanup(again.Kill)
		await(t, again)
	})
}

// snapshotFailingFS is a file system on which writing a snapshot fails while the fail flag is set.
type snapshotFailingFS struct {
	persist.FS
	fail *atomic.Bool
}

func (f snapshotFailingFS) Create(path string) (persist.File, error) {
	if f.fail.Load() && strings.HasPrefix(filepath.Base(path), "snapshot") {
		return nil, os.ErrPermission
	}
	return f.FS.Create(path)
}

func TestSnapshotFailedAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var fail atomic.Bool
		fail.Store(true)
		n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), FS: snapshotFailingFS{persist.OSFS(), &fail}, SnapshotEntries: 1})
		t.Cleanup(n.Kill)
		await(t, n)
		cl := dial(t, n)
		defer cl.Close()
		awaitAlarm(t, cl, "snapshot_failed", true)
		fail.Store(false)
		awaitAlarm(t, cl, "snapshot_failed", false)
	})
}

// A restarted voter already follows the leader but is still replaying its log. The voter must not
// report that it is ready, and the cluster status must not count it towards the cluster's fault
// tolerance. If the replay takes too long, the voter raises an alarm.
func TestReplayingVoter(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		nodes, _ := startThree(t, nil)
		cl := dial(t, nodes[0])
		defer cl.Close()
		deploy(t, cl)
		stop(t, nodes[2])

		replaying, finish := context.WithCancel(ctx)
		cfg := nodes[2].cfg
		cfg.onWork = func(*replica.Work) { <-replaying.Done() }
		n := startNode(t, cfg)
		t.Cleanup(n.Kill)
		t.Cleanup(finish)
		all, err := client.Dial(ctx, client.Config{Addrs: []string{n.Addr()}, Timeout: patience, Dial: memnet.Dialer(t)})
		mustSucceed(t, err)
		defer all.Close()
		awaitStatus(t, all, "n3 to follow", func(s *client.Status) bool {
			if s.Tolerates != 0 {
				t.Fatalf("tolerates %d while n3 replays", s.Tolerates)
			}
			return s.Why == "n3 is catching up"
		})
		n.inbox.do(func(l *loop) { l.progress.target, l.progress.sampledAt = l.replica.Commit(), monotonic()-lagAlarmAfter })
		if s := awaitAlarm(t, all, "apply_lag", true); s.Ready() {
			t.Error("n3 is ready")
		}
		finish()
		awaitStatus(t, all, "n3 to catch up", func(s *client.Status) bool { return s.Healthy && s.Tolerates == 1 })
	})
}

// A client that can reach only one node must still get the status of the whole cluster, whichever
// node that is.
func TestStatusThroughOneNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		nodes, addrs := startThree(t, nil)
		var cl *client.Client
		for i, only := range addrs {
			var err error
			cl, err = client.Dial(ctx, client.Config{Addrs: []string{only}, Timeout: patience, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				if addr != only {
					return nil, errors.New("no route")
				}
				return nodes[i].Dial(ctx)
			}})
			mustSucceed(t, err)
			defer cl.Close()
			awaitStatus(t, cl, "a healthy cluster", func(s *client.Status) bool {
				return s.Healthy && s.Tolerates == 1 && s.Nodes[i].Via == "" && s.Nodes[(i+1)%3].Via == nodes[i].Name()
			})
		}
		nodes[0].Kill()
		awaitStatus(t, cl, "n1 to be missed", func(s *client.Status) bool { return s.Why == "n1 does not respond" })
	})
}

// A node that can't move old files into its history deletes them, and raises an alarm.
func TestHistoryFailedAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		data := t.TempDir()
		n := startNode(t, Config{Name: "n1", Single: true, Data: data, SnapshotEntries: 1, History: persist.History{Age: time.Hour}, FS: historyFailingFS{persist.OSFS()}})
		t.Cleanup(n.Kill)
		await(t, n)
		cl := dial(t, n)
		defer cl.Close()
		deploy(t, cl)
		awaitCondition(t, "the alarm history_failed", func() bool {
			_, err := cl.Call(context.Background(), "counter", "inc")
			mustSucceed(t, err)
			s, err := cl.NodeStatus(context.Background())
			return err == nil && slices.ContainsFunc(s.Alarms, func(a client.Alarm) bool { return a.Name == "history_failed" })
		})
	})
}

// historyFailingFS fails every move into the history, as if that were on another file system.
type historyFailingFS struct{ persist.FS }

func (f historyFailingFS) Rename(from, to string) error {
	if filepath.Base(filepath.Dir(to)) == persist.HistoryDir {
		return syscall.EXDEV
	}
	return f.FS.Rename(from, to)
}
