package load

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A site is a cluster with history and the tenant's scripts.
type site struct {
	*cluster.Cluster
	t     *testing.T
	admin *client.Client
	log   string // a file that all nodes write to
}

func newSite(t *testing.T, nodes int) *site {
	s := &site{t: t, log: filepath.Join(t.TempDir(), "log")}
	log := must(os.Create(s.log))
	t.Cleanup(func() { log.Close() })
	s.Cluster = cluster.Start(t, nodes, func(_ int, cfg *node.Config) {
		cfg.Data, cfg.History = t.TempDir(), persist.History{Bytes: 1 << 30}
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	})
	s.AwaitHealthy()
	s.admin = s.dial()
	cluster.DeployBuiltins(t, s.admin, "counter", "queue", "lock")
	return s
}

func (s *site) dial() *client.Client { return s.Dial(client.Config{Timeout: time.Minute}) }

func (s *site) propose(cmd []byte) (index uint64) {
	return must(s.admin.Exec(s.t.Context(), wire.OpPropose, client.Linearizable, cmd)).Index
}

// addTenant creates objects that take several pages.
func (s *site) addTenant() (index uint64) {
	s.propose(command.AppendCreate(nil, 0, 0, "acme", "counter"))
	s.propose(command.AppendCreate(nil, 0, 0, "acme_jobs", "queue"))
	s.propose(command.AppendCreate(nil, 0, 0, "acme_lock", "lock"))
	return s.propose(command.AppendExec(nil, "acme.rows = {} for i = 1, 30000 do acme.rows[i] = i end", nil))
}

// tenantAt reads the tenant from the leader's history.
func (s *site) tenantAt(index uint64) *Load {
	file := filepath.Join(s.t.TempDir(), "acme.snap")
	if _, _, err := must(history.Open(s.Configs[s.Leader()].Data, nil)).Backup(s.t.Context(), index, file); err != nil {
		s.t.Fatal(err)
	}
	return must(Read(s.t.Context(), file, nil, []string{"acme", "acme_*"}))
}

// A caller makes each call in the cluster that has the object.
type caller []*client.Client

func (c caller) call(object, method string, args ...any) any {
	for attempt := 0; ; attempt++ {
		values, err := c[attempt%len(c)].Call(context.Background(), object, method, args...)
		if client.CodeOf(err) != client.CodeNotFound || attempt == 10_000 {
			return append(must(values, err), nil)[0]
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// A tenant with a queue and a lock moves to another cluster and back, under writes. The receiving leader is
// killed in the middle of the first load, and just before the second commits.
func TestMoveAndBackUnderWrites(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		a, b := newSite(t, 3), newSite(t, 3)
		a.addTenant()
		owner := caller{a.admin, b.admin}
		held := owner.call("acme_lock", "try_acquire", "throughout", "ann", 3600)
		owner.call("acme_jobs", "put", 0)
		owner.call("acme_jobs", "reserve", 30) // its worker dies, so only a timer brings the job back

		var stop atomic.Bool
		var workers sync.WaitGroup
		repeat := func(c caller, work func(c caller, round int64)) {
			workers.Go(func() {
				for round := int64(1); !stop.Load(); round++ {
					work(c, round)
					time.Sleep(50 * time.Millisecond)
				}
			})
		}
		count := func(object string) func(caller, int64) {
			return func(c caller, round int64) {
				if got := c.call(object, "inc"); got != round {
					t.Errorf("%s has %v after %d calls", object, got, round)
				}
			}
		}
		increases := func(what string, last *int64, next any) {
			if next.(int64) <= *last {
				t.Errorf("%s %d follows %d", what, next, *last)
			}
			*last = next.(int64)
		}
		var put, id, token, receipt int64
		done := map[any]int{}
		work := func(c caller) (found bool) {
			job, found := c.call("acme_jobs", "reserve", 60).(map[string]any)
			if found {
				increases("receipt", &receipt, job["receipt"])
				time.Sleep(50 * time.Millisecond)
				if c.call("acme_jobs", "ack", job["receipt"]) == true {
					done[job["value"]]++
				}
			}
			return found
		}
		repeat(caller{a.dial()}, count("counter"))
		repeat(caller{b.dial()}, count("counter"))
		repeat(caller{a.dial(), b.dial()}, count("acme"))
		repeat(caller{a.dial(), b.dial()}, func(c caller, _ int64) { work(c) })
		repeat(caller{a.dial(), b.dial()}, func(c caller, round int64) {
			increases("job id", &id, c.call("acme_jobs", "put", round))
			put = round
			increases("token", &token, c.call("acme_lock", "try_acquire", "turn", "bob", 60))
			c.call("acme_lock", "release", "turn", "bob")
		})

		move := func(from, to *site, pagesLeft int) {
			time.Sleep(510 * time.Millisecond)
			l := from.tenantAt(from.propose(command.AppendDropAll(nil, []string{"acme", "acme_jobs", "acme_lock"})) - 1)
			killed := -1
			l.Progress = func(done, total int) {
				if total-done == pagesLeft {
					killed = to.Leader()
					to.Nodes[killed].Kill()
				}
			}
			must(l.Run(t.Context(), to.admin))
			to.Restart(killed)
			to.AwaitHealthy()
		}
		move(a, b, 5)
		move(b, a, 0)
		time.Sleep(time.Second)
		stop.Store(true)
		workers.Wait()

		if done[int64(0)] > 0 {
			t.Error("the abandoned job returned before the moves had ended")
		}
		time.Sleep(30 * time.Second)
		for work(owner) {
		}
		for job := range put + 1 {
			if done[job] != 1 {
				t.Errorf("job %d of %d was done %d times", job, put, done[job])
			}
		}
		if owner.call("acme_lock", "release", "throughout", "ann", held) != true {
			t.Error("the lock was lost")
		}
		if rows := must(a.admin.Get(t.Context(), "acme", "rows")).([]any); len(rows) != 30000 {
			t.Errorf("%d rows are left", len(rows))
		}
		a.AwaitHealthy()
		b.AwaitHealthy()
	})
}

// An interrupted load and an overtaken one change nothing. Subscribers continue after the one that
// succeeds, and the audit log has no line for a page.
func TestPutBack(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, ctx := newSite(t, 1), t.Context()
		l := s.tenantAt(s.addTenant())
		l.Plan.Replace = true
		s.propose(command.AppendExec(nil, "acme:inc(7) acme.rows = {'ruined'}", nil))
		mirror := must(s.admin.Mirror(ctx, client.MirrorOptions{Object: "acme"}))
		defer mirror.Close()
		live := must(s.admin.Live(ctx, client.LiveOptions{Object: "acme", Method: "get"}))
		defer live.Close()
		expect := func(want string) (usage int64) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if got := fmt.Sprintf("%v %v", must(mirror.Get(ctx, "rows", 1)), must(live.Values(ctx))); got != want {
				t.Errorf("the subscribers have %s, want %s", got, want)
			}
			return int64(s.AwaitHealthy().State.Bytes)
		}
		before := expect("ruined [7]")

		interruptible, interrupt := context.WithCancel(ctx)
		defer interrupt()
		l.Progress = func(int, int) { interrupt() }
		if _, err := l.Run(interruptible, s.admin); !errors.Is(err, context.Canceled) {
			t.Errorf("interrupted: %v", err)
		}
		if after := expect("ruined [7]"); after != before {
			t.Errorf("the state has %d bytes after the interruption, and had %d", after, before)
		}

		l.Progress = func(int, int) { s.propose(command.AppendLoadBegin(nil, 1, l.Plan)) }
		if _, err := l.Run(ctx, s.admin); client.CodeOf(err) != client.CodeNotFound {
			t.Errorf("overtaken: %v", err)
		}
		expect("ruined [7]")

		l.Progress = nil
		must(l.Run(ctx, s.admin))
		expect("1 [0]")

		var audited []string
		for _, m := range regexp.MustCompile(`what=load .* (target=.* outcome=\w+)`).FindAllSubmatch(must(os.ReadFile(s.log)), -1) {
			audited = append(audited, string(m[1]))
		}
		if want := []string{"target=(aborted) outcome=ok", `target="acme acme_jobs acme_lock" outcome=ok`}; !slices.Equal(audited, want) {
			t.Errorf("audit lines %q, want %q", audited, want)
		}
	})
}

// No cluster could read a plan with more objects, so the client names the limit.
func TestLoadNamesTheLimitOnObjects(t *testing.T) {
	objects := make([]command.LoadObject, command.ObjectsMax+1)
	must(newLoad(command.LoadPlan{Objects: objects[1:]}, nil))
	_, err := newLoad(command.LoadPlan{Objects: objects}, nil)
	if want := "bad_argument: 100001 objects match, and one load takes at most 100000; load them in parts, with narrower patterns"; fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
