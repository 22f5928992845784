//go:build linux

package memory

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// timerMemoryCap is the memory of the node in the phases for timers. A small node is filled sooner, and
// has the least to spare.
const timerMemoryCap = 256 << 20

const (
	ordersWithoutExpire = `local O = object "orders"
function O.replicated:plan(seconds, method) for id = 1, 1000 do after(seconds, method, id) end return index() end
`
	ordersWithExpire = ordersWithoutExpire + `function O.replicated:expire() error("gone", 0) end`
)

// A timerStress runs the commands that touch all timers, on a node of its own.
type timerStress struct {
	*memoryStress
	node    *nodetest.Member
	planned []string // the indexes of the calls that have set timers
}

// runTimerPhase runs a phase on a new node, which must then be able to replay its log.
func runTimerPhase(t *testing.T, run func(*timerStress)) {
	s := &timerStress{memoryStress: &memoryStress{Cluster: &nodetest.Cluster{T: t, Dir: t.TempDir()}}}
	s.ctx, s.cancel = context.WithCancelCause(t.Context())
	defer s.cancel(nil)
	s.node = s.Add(wiretest.Addrs(t, 1)[0], "--expect", "1", "--history", "1GB")
	s.node.Binary = s.limitedBinary(timerMemoryCap)
	s.Env = []string{"SYNCSH_CONNECT=" + s.node.Addr, "SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	s.supervise(s.node)
	s.node.MustStart(t)
	defer s.node.Kill()
	s.awaitQuota(timerMemoryCap / 4)
	s.cl = s.Dial(s.ctx)
	defer s.cl.Close()
	s.deploy(ordersWithExpire)
	run(s)
	s.node.Kill()
	s.node.MustStart(t)
	s.expect("a restart", 0, 0)
}

// withFailedTimers uses as many failed timers as fit, which at one point wait for their method. For a load, they must fit twice.
func (s *timerStress) withFailedTimers() {
	const loadedThousands = 40
	s.must(s.plan(0, loadedThousands))
	s.settle()
	backup := s.backup("failed.snap")
	s.resetClock(backup)
	s.undo()
	for range 2 { // the second load also replaces that many
		s.Syncsh("load", backup, "orders", "--replace")
		s.expect("a load", 0, loadedThousands*1000)
	}

	if err := s.plan(0, 1000); client.CodeOf(err) != client.CodeBudget {
		s.T.Fatalf("got %v, want a full quota", err)
	}
	failed := s.settle().Failed
	s.deploy(ordersWithoutExpire)
	s.resolveAtOnce(command.RetryTimers)
	s.settle()
	s.expect("a retry in one command", 0, failed)
	s.deploy(ordersWithExpire)
	s.settle()
	s.Syncsh("timers", "retry", "all")
	s.settle()
	s.expect("a deploy and a retry in pages", 0, failed)

	s.resolveAtOnce(command.DiscardTimers)
	s.expect("a discard in one command", 0, 0)
	s.Syncsh("load", backup, "orders", "--replace")
	s.drop()
}

// withPendingTimers uses as many pending timers as fit. For a load, they must fit twice.
func (s *timerStress) withPendingTimers() {
	const day, loadedThousands = 86400, 50
	fill := func() {
		if err := s.plan(day, 1000); client.CodeOf(err) != client.CodeBudget {
			s.T.Fatalf("got %v, want a full quota", err)
		}
	}
	fill()
	s.resetClock(s.backup("full.snap"))
	s.undo()

	s.must(s.plan(day, loadedThousands))
	s.Syncsh("load", s.backup("half.snap"), "orders", "--replace")
	s.expect("a load", loadedThousands*1000, 0)
	fill()
	s.deploy(ordersWithoutExpire)
	s.drop()
}

// plan sets thousands of timers, and stops at the first error.
func (s *timerStress) plan(seconds, thousands int) error {
	for range thousands {
		values, err := s.cl.Call(s.ctx, "orders", "plan", seconds, "expire")
		if err != nil {
			return err
		}
		s.planned = append(s.planned, fmt.Sprint(values[0]))
	}
	return nil
}

// undo undoes all calls that have set timers, which takes more than the default budget. A further call
// that failed at the quota stays without effect.
func (s *timerStress) undo() {
	s.Syncsh("settings", "deploy_instructions", "1000000000")
	s.Syncsh(append([]string{"undo", "--data", s.node.Data, "--yes", "--skip", "orders:plan"}, s.planned...)...)
	s.expect("an undo", 0, 0)
}

// resetClock restores a backup whose clock is a day ahead, with no more memory than the node has.
func (s *timerStress) resetClock(backup string) {
	snapshot, err := persist.OpenSnapshotFile(backup, nil)
	s.must(err)
	defer snapshot.Close()
	m, err := luafsm.Restore(snapshot, luafsm.Options{})
	s.must(err)
	m.ResetClock(time.Now().Add(24*time.Hour).UnixMilli(), nil)
	ahead := filepath.Join(s.Dir, "ahead.snap")
	_, err = persist.WriteSnapshotFile(ahead, snapshot.Meta(), m.Publish().Dump)
	s.must(err)
	limited := &nodetest.Cluster{T: s.T, CLI: s.node.Binary}
	if out := limited.Syncsh("restore", ahead, "--data", filepath.Join(s.Dir, "restored"), "--reset-clock"); !strings.Contains(out, "clock") {
		s.T.Errorf("the restore doesn't mention the clock: %s", out)
	}
}

// resolveAtOnce retries or discards all failed timers in one command, as clients up to release 0.8 do.
func (s *timerStress) resolveAtOnce(action command.TimerAction) {
	_, err := s.cl.Exec(s.ctx, wire.OpPropose, client.Linearizable, command.AppendTimers(nil, action, client.AllTimers))
	s.must(err)
}

func (s *timerStress) deploy(source string) {
	_, _, err := s.cl.Deploy(client.Ignoring(s.ctx, "broken-timer"), []client.Script{{Name: "orders.lua", Source: source}})
	s.must(err)
}

func (s *timerStress) drop() {
	s.Syncsh("drop", "orders", "--dry-run")
	s.must(s.cl.Drop(s.ctx, "orders"))
	s.expect("a drop", 0, 0)
}

func (s *timerStress) backup(name string) (path string) {
	path = filepath.Join(s.Dir, name)
	s.Syncsh("backup", path)
	return path
}

func (s *timerStress) timers() client.TimerList {
	list, err := s.cl.Timers(s.ctx)
	s.must(err)
	return list
}

// settle waits until all timers have fired.
func (s *timerStress) settle() client.TimerList {
	s.Await("the timers to fire", func() bool {
		pending, _, err := s.cl.PendingTimers(s.ctx, "", "", 1)
		s.must(err)
		return len(pending) == 0
	})
	return s.timers()
}

func (s *timerStress) expect(step string, pending, failed uint64) {
	s.T.Helper()
	if got := s.timers(); got.Pending != pending || got.Failed != failed {
		s.T.Fatalf("after %s: %d pending and %d failed timers, want %d and %d", step, got.Pending, got.Failed, pending, failed)
	}
	peaks, cpu := s.resources()
	s.T.Logf("after %s: %d timers; the node has taken %d MiB and %v of CPU", step, pending+failed, peaks[0], cpu[0])
}

func (s *timerStress) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}
