package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/hold"
	"github.com/syncsh/syncsh/internal/cli/load"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/fault"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// newBusyScene returns three nodes with the bank, on a network with latency.
func newBusyScene(t *testing.T) *scene {
	memnet.Of(t).Delay(func(memnet.Packet) time.Duration { return time.Millisecond })
	s := newScene(t, 3)
	s.deploy("bank.lua", bank)
	return s
}

// An undo works with the directory of any node, while customers change the damaged value.
func TestUndoUnderTraffic(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newBusyScene(t)
		stop := s.keepCalling("bank:add", "ann", 1)
		for _, cfg := range s.Configs {
			o := s.options(s.call("bank:add", "ann", 50_000))
			o.FS = cfg.FS
			time.Sleep(100 * time.Millisecond)
			s.mustUndo(o)
		}
		calls := stop()
		s.expect("bank.cents.ann", fmt.Sprint(1000+calls))
	})
}

// One hold is enough although every sync is slow, and the command is far from the nodes.
func TestUndoWithSlowDisksAndADistantCommand(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		distant := memnet.Of(t).NewHost()
		memnet.Of(t).Delay(func(p memnet.Packet) time.Duration {
			if distant.Touches(p) {
				return 50 * time.Millisecond
			}
			return time.Millisecond
		})
		var disks []*fault.Disk
		s := &scene{t: t}
		s.Cluster = cluster.Start(t, 3, func(i int, cfg *node.Config) {
			disks = append(disks, fault.NewDisk(persist.NewMemFS(), uint64(i)))
			cfg.Data, cfg.FS, cfg.History = "data", disks[i], persist.History{Bytes: 1 << 30}
			cfg.SetMemo(compiled)
		})
		s.AwaitHealthy()
		s.client = s.Dial(client.Config{})
		s.deploy("bank.lua", bank)
		for _, disk := range disks {
			disk.Slow(80*time.Millisecond, 400*time.Millisecond)
		}

		stop := s.keepCalling("bank:add", "ann", 1)
		for i, addr := range s.Addrs {
			o := s.options(s.call("bank:add", "ann", 50_000))
			o.FS = disks[i]
			repairs := 0
			c := s.Dial(client.Config{Addrs: []string{addr}, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := distant.Connect(ctx, addr)
				return tappedConn{conn, func() { repairs++ }, new(atomic.Bool)}, err
			}})
			if _, err := Run(t.Context(), c, o); err != nil || repairs != 1 {
				t.Errorf("through node %d, the undo sent %d repairs, and returned %v", i, repairs, err)
			}
		}
		calls := stop()
		s.expect("bank.cents.ann", fmt.Sprint(1000+calls))
	})
}

// A history with an age makes an idle cluster log ticks, begin segments and retire them. An undo follows
// the log through those, and no such tick comes between a hold and its chunk.
func TestUndoWhileHistoryExpires(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		s := newSceneWith(t, 3, persist.History{Age: 6 * time.Second})
		s.deploy("bank.lua", bank)
		time.Sleep(20 * time.Second)
		for _, cfg := range s.Configs {
			o := s.options(s.call("bank:add", "ann", 500))
			s.call("bank:add", "ann", 1)
			o.FS, o.Out = cfg.FS, afterPlan(func() { time.Sleep(4 * time.Second) })
			time.Sleep(time.Second)
			s.mustUndo(o)
		}
		s.expect("bank.cents.ann", "1003")

		holder := hold.New(s.client)
		at, err := holder.Begin(t.Context())
		s.must(err)
		time.Sleep(1500 * time.Millisecond) // three periods
		result, err := holder.Exec(t.Context(), "return", nil)
		s.must(err)
		if result.Index != at.Index+1 {
			t.Errorf("the chunk ran at %d, after a hold at %d", result.Index, at.Index)
		}
	})
}

// Of two undos that have both planned, one wins. The other must not replay it, and refuses until it names
// both mistakes. Two undos of the same mistake take it back once.
func TestTwoUndosAtOnce(t *testing.T) {
	for name, amounts := range map[string][]int{"of different mistakes": {10_000, 200_000}, "of the same": {10_000}} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newBusyScene(t)
			stop := s.keepCalling("bank:add", "ann", 1)
			var mistakes []uint64
			for _, n := range amounts {
				mistakes = append(mistakes, s.call("bank:add", "ann", n))
			}
			var planned, ended sync.WaitGroup
			var reports [2]*Report
			var errs [2]error
			planned.Add(2)
			for i := range 2 {
				c, o := s.Dial(client.Config{Addrs: s.Addrs[i : i+1]}), s.options(mistakes[i%len(mistakes)])
				o.Out = afterPlan(func() {
					planned.Done()
					planned.Wait()
				})
				ended.Go(func() { reports[i], errs[i] = Run(t.Context(), c, o) })
			}
			ended.Wait()
			calls := stop()
			loser := 0
			if reports[0].Index != 0 {
				loser = 1
			}
			if errs[1-loser] != nil || reports[1-loser].Index == 0 || reports[loser].Index != 0 {
				t.Fatalf("the undos ran at %d and %d, expected exactly one: %v", reports[0].Index, reports[1].Index, errs)
			}
			if len(amounts) == 1 {
				s.must(errs[loser])
			} else {
				if err := errs[loser]; err == nil || !strings.Contains(err.Error(), "earlier undo") {
					t.Errorf("the second undo returned %v", err)
				}
				s.expect("bank.cents.ann", fmt.Sprint(1000+calls+amounts[loser]))
				s.mustUndo(s.options(mistakes...))
			}
			s.expect("bank.cents.ann", fmt.Sprint(1000+calls))
		})
	}
}

// A call that arrives after the report is judged like any other, before the repair is sent.
func TestCallAfterTheReport(t *testing.T) {
	racing := func(s *scene, method string, n int) (*Report, error) {
		o := s.options(s.call("bank:add", "ann", 500))
		o.Out = afterPlan(func() { s.call(method, "ann", n) })
		return s.undo(o)
	}
	runStories(t, []story{
		{"survives", func(s *scene) {
			_, err := racing(s, "bank:spend", 100)
			s.must(err)
			s.expect("bank.cents.ann", "900")
		}},
		{"blocks", func(s *scene) {
			report, _ := racing(s, "bank:spend", 1200)
			s.expectFindings(report.Blocks, "fails bank:spend")
			s.expect("bank.cents.ann", "300")
		}},
		{"needs confirmation", func(s *scene) {
			if _, err := racing(s, "bank:quote", 1); !errors.Is(err, errNotConfirmed) {
				s.t.Errorf("the undo returned %v", err)
			}
			s.expect("bank.cents.ann", "1501")
		}},
	})
}

// dialWithTap returns a client that calls before ahead of sending each repair. Once deaf is set, it
// receives nothing more.
func (s *scene) dialWithTap(before func(), deaf *atomic.Bool) *client.Client {
	dial := memnet.Dialer(s.t)
	return s.Dial(client.Config{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		return tappedConn{conn, before, deaf}, err
	}})
}

type tappedConn struct {
	net.Conn
	before func()
	deaf   *atomic.Bool
}

func (c tappedConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("-- syncsh undo")) {
		c.before()
	}
	return c.Conn.Write(p)
}

func (c tappedConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.deaf.Load() {
			return n, err
		}
	}
}

// A repair that comes after its hold has ended changes nothing. The undo plans again, three times in all.
func TestLateRepair(t *testing.T) {
	for _, late := range []int32{2, 3} {
		memnet.Run(t, fmt.Sprint(late, " times"), func(t *testing.T) {
			s := newBusyScene(t)
			o := s.options(s.call("bank:add", "ann", 50_000))
			stop := s.keepCalling("bank:add", "ann", 1)
			var sent atomic.Int32
			c := s.dialWithTap(func() {
				if sent.Add(1) <= late {
					time.Sleep(2050 * time.Millisecond)
				}
			}, new(atomic.Bool))
			_, err := Run(t.Context(), c, o)
			want := 1000 + stop()
			if late == attemptsMax {
				want += 50_000
			}
			if (err != nil) != (late == attemptsMax) || sent.Load() != attemptsMax {
				t.Errorf("the undo sent %d repairs, and returned %v", sent.Load(), err)
			}
			s.expect("bank.cents.ann", fmt.Sprint(want))
		})
	}
}

// The response to the repair is lost. The error says so, and repeating the command changes nothing more.
func TestUnknownOutcome(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newBusyScene(t)
		o := s.options(s.call("bank:add", "ann", 500))
		var deaf atomic.Bool
		_, err := Run(t.Context(), s.dialWithTap(func() { deaf.Store(true) }, &deaf), o)
		if !errors.Is(err, errUnknown) || client.CodeOf(err) != client.CodeTimeout {
			t.Fatalf("the undo returned %v, expected an unknown outcome", err)
		}
		s.call("bank:add", "ann", 1)
		if report := s.mustUndo(o); report.Index != 0 {
			t.Errorf("the repeated undo changed something at %d", report.Index)
		}
		s.expect("bank.cents.ann", "1001")
	})
}

// Mirrors see the repair as one change.
func TestMirrorSeesOneChange(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newBusyScene(t)
		s.deploy("report.lua", `local R = object "report" function R.query:both() return bank.cents.ann .. " " .. bank.cents.bob end`)
		o := s.options(s.exec("bank:add('ann', -500) bank:add('bob', 500)"))
		reader := s.Dial(client.Config{})
		mirror, err := reader.Mirror(t.Context(), client.MirrorOptions{Object: "bank", Path: []any{"cents"}})
		s.must(err)
		defer mirror.Close()
		live, err := reader.Live(t.Context(), client.LiveOptions{Object: "report", Method: "both"})
		s.must(err)
		defer live.Close()
		var readers sync.WaitGroup
		for want, m := range map[string]*client.Mirror{"map[ann:1000 bob:1000]": mirror, "1000 1000": live.Mirror} {
			changed := m.Changed()
			readers.Go(func() {
				<-changed
				if got, err := m.Get(t.Context()); err != nil || fmt.Sprint(got) != want {
					t.Errorf("after the first change, the value is %v, expected %s: %v", got, want, err)
				}
			})
		}
		s.mustUndo(o)
		readers.Wait()
	})
}

func TestUnusableHistory(t *testing.T) {
	effort.Long(t)
	runStories(t, []story{
		{"of another cluster", func(s *scene) {
			o := s.options(s.call("bank:add", "ann", 500))
			o.FS = newScene(s.t, 1).Configs[0].FS
			s.expectRefusal(o, "another cluster")
		}},
		{"that lags", func(s *scene) {
			o := s.options(s.call("bank:add", "ann", 500))
			o.FS = o.FS.(*persist.MemFS).Clone()
			s.call("bank:add", "ann", 1)
			s.expectRefusal(o, "a running node that keeps up")
		}},
		{"whose last entries the cluster doesn't have", func(s *scene) {
			o := s.options(s.call("bank:add", "ann", 500))
			s.Nodes[0].Kill()
			stopped := o.FS.(*persist.MemFS)
			// A node looks for its identity on the real file system, before it reads it from its own.
			s.t.Chdir(s.t.TempDir())
			s.must(os.CopyFS(o.Data, fstest.MapFS{persist.IdentityFile: {}}))
			continueWith := func(cents int) persist.FS {
				s.Configs[0].FS = stopped.Clone()
				s.Restart(0)
				s.AwaitHealthy()
				s.client = s.Dial(client.Config{})
				s.call("bank:add", "ann", cents)
				return s.Configs[0].FS
			}
			o.FS = continueWith(1)
			continueWith(2)
			s.expectRefusal(o, "does not give the cluster's state")
		}},
		{"with a gap", func(s *scene) {
			o := s.options(s.call("bank:add", "ann", 500))
			for range 16 {
				s.exec(`bank:add("ann", 1)`, strings.Repeat("x", 700<<10))
			}
			o.FS = o.FS.(*persist.MemFS).Clone()
			names, err := o.FS.List(o.Data)
			s.must(err)
			segments := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".wal") })
			s.must(o.FS.Remove(o.Data + "/" + segments[1]))
			s.expectRefusal(o, "are missing")
		}},
		{"with a load", func(s *scene) {
			o := s.options(s.call("bank:add", "ann", 500))
			s.load(o.Indexes[0], "bank")
			s.expectRefusal(o, "is a load")
		}},
	})
}

// The command stops when it reaches the reserve of memory, however large the state is.
func TestShortOfMemory(t *testing.T) {
	runStories(t, []story{
		{"not because of the state's size", func(s *scene) {
			s.exec(`bank.large = string.rep("x", 4e6)`)
			o := s.options(s.call("bank:add", "ann", 500))
			o.FreeMemory = func() int64 { return space.Reserve() + 2e6 }
			s.mustUndo(o)
		}},
		{"later", func(s *scene) {
			o := s.options(s.call("bank:add", "ann", 500))
			free := int64(1 << 40)
			o.FreeMemory = func() int64 { return free }
			o.Out = afterPlan(func() {
				free = space.Reserve() - 1
				time.Sleep(time.Second)
			})
			if _, err := s.undo(o); !errors.Is(err, space.ErrMemory) {
				s.t.Errorf("the undo returned %v", err)
			}
			s.expect("bank.cents.ann", "1500")
		}},
	})
}

// load puts an object back as it was at an index.
func (s *scene) load(index uint64, object string) {
	s.t.Helper()
	logs, err := history.Open("data", s.Configs[0].FS)
	s.must(err)
	m, err := logs.At(s.t.Context(), index)
	s.must(err)
	l, err := load.Take(m, []string{object})
	s.must(err)
	l.Plan.Replace = true
	_, err = l.Run(s.t.Context(), s.client)
	s.must(err)
}
