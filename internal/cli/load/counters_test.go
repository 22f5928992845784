package load

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/restore"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// An issuer is one counter of a built-in object, with Lua code that takes a number from the instance x.
type issuer struct{ prototype, field, take string }

var issuers = []issuer{
	{"barrier", "last", `x:arrive("a", "ann", 1, 60)`},
	{"election", "last_token", `x:stand("a", "ann", 60) x:resign("a", "ann")`},
	{"lease", "last", `x:grant(60)`},
	{"lock", "last_token", `x:try_acquire("a", "ann", 60) x:release("a", "ann")`},
	{"pqueue", "last_id", `x:put(1, 1)`},
	{"queue", "last_id", `x:put(1)`},
	{"queue", "last_receipt", `x:put(1) x:reserve(60)`},
	{"registry", "last_token", `x:register("a", "ann", 1, 60) x:remove("a", "ann")`},
	{"rwlock", "last_token", `x:try_acquire("a", "ann", "write", 60) x:release("a", "ann")`},
	{"semaphore", "last_token", `x:configure("a", 1) x:try_acquire("a", "ann", 60) x:release("a", "ann")`},
	{"value", "version", `x:set(1)`},
}

// issue takes numbers in one call, and returns the last.
func (s *site) issue(from issuer, count int) int64 {
	chunk := fmt.Sprintf("for _ = 1, %d do %s end return x.%s", count, from.take, from.field)
	return must(s.admin.ExecLua(s.t.Context(), chunk))[0].(int64)
}

// outrun puts a counter as far ahead of the log as months of such calls would.
func (s *site) outrun(from issuer, lead int64) (index uint64) {
	return s.propose(command.AppendExec(nil, fmt.Sprintf("x.%s = index() + %d", from.field, lead), nil))
}

func (s *site) past() *history.Past { return must(history.Open(s.Configs[s.Leader()].Data, nil)) }

func (s *site) replacementAt(index uint64, name string) *Load {
	l := must(Take(must(s.past().At(s.t.Context(), index)), []string{name}))
	l.Plan.Replace = true
	return l
}

func TestLoadIssuesNoNumberTwice(t *testing.T) {
	effort.Long(t)
	// Each story runs a load, and returns the last number that was issued before its commit.
	stories := map[string]func(s *site, from issuer, l *Load) int64{
		"far ahead of the log": func(s *site, from issuer, l *Load) int64 {
			s.outrun(from, 5_000_000)
			last := s.issue(from, 1)
			must(l.Run(s.t.Context(), s.admin))
			return last
		},
		"dropped": func(s *site, from issuer, l *Load) int64 {
			s.outrun(from, 5_000_000)
			last := s.issue(from, 1)
			if err := s.admin.Drop(s.t.Context(), "x"); err != nil {
				s.t.Fatal(err)
			}
			must(l.Run(s.t.Context(), s.admin))
			return last
		},
		"in use during the load": func(s *site, from issuer, l *Load) (last int64) {
			l.Progress = func(int, int) { last = s.issue(from, 50) }
			must(l.Run(s.t.Context(), s.admin))
			return last
		},
	}
	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				s := newSite(t, 1)
				for _, from := range effort.Sample(issuers, 3, 1) {
					cluster.DeployBuiltins(t, s.admin, from.prototype)
					created := s.propose(command.AppendCreate(nil, 0, 0, "x", from.prototype))
					before := story(s, from, s.replacementAt(created, "x"))
					if after := s.issue(from, 1); after <= before {
						t.Errorf("%s.%s: %d before the load, and %d after it", from.prototype, from.field, before, after)
					}
					if err := s.admin.Drop(t.Context(), "x"); err != nil {
						t.Fatal(err)
					}
				}
			})
		})
	}
}

// An application's own "lease" has a time in the field where the built-in one counts.
func TestLoadIgnoresTheFieldsOfOtherObjects(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		source := `local L = object "lease" function L:init() self.last = 1800000000 end`
		_, deployed, err := s.admin.Deploy(t.Context(), []client.Script{{Name: "lease.lua", Source: source}})
		if err != nil {
			t.Fatal(err)
		}
		if out := must(s.replacementAt(deployed, "lease").Run(t.Context(), s.admin)); out.Index > 1_001_000 {
			t.Errorf("loaded at index %d, want about a million", out.Index)
		}
	})
}

func TestRestorePassesTheCounters(t *testing.T) {
	const lead = 1 << 39
	dir := t.TempDir()
	memnet.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.propose(command.AppendCreate(nil, 0, 0, "x", "lock"))
		index := s.outrun(issuer{field: "last_token"}, lead)
		file := filepath.Join(dir, "backup.snap")
		if _, _, err := s.past().Backup(t.Context(), index, file); err != nil {
			t.Fatal(err)
		}
		target := must(restore.OpenTarget(filepath.Join(dir, "n1")))
		restored := must(restore.Backup(file, target, "n1", "127.0.0.1:1", restore.Options{}))
		target.Close()
		if restored.NextIndex < lead+1_000_000 {
			t.Errorf("the log continues at %d, but the lock had reached %d", restored.NextIndex, index+lead)
		}
	})
}
