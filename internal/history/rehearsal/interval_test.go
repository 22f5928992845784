package rehearsal

import (
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// A description and a rehearsal share one replay, unless the state is too heavy to be kept.
func TestIntervalLoadsItsEndsOnce(t *testing.T) {
	counter := []command.Script{historytest.BuiltIn(t, "counter")}
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(counter...)
	from := w.Commit(historytest.Call("counter", "inc"), historytest.Call("counter", "inc"))
	last := w.Commit(historytest.Call("counter", "inc"), historytest.Call("counter", "inc"), historytest.Call("counter", "inc"))
	for frugal, want := range map[bool][]string{
		false: {"describe", "compare calls"},
		true:  {"describe", "load the first state", "compare calls"},
	} {
		p := open(t, "n1", fs)
		p.frugal = frugal
		if !frugal && space.Options().Room == 0 { // the system does not report its memory
			continue
		}
		task := "describe"
		var replays []string
		p.ProgressEvery = 1
		p.BeginsPass = func(pass Pass) { task = pass.Task }
		p.Progress = func(done, _ uint64) {
			if done > 0 && !slices.Contains(replays, task) {
				replays = append(replays, task)
			}
		}
		interval := p.Interval(from-1, last) // within an entry
		_, err := interval.Describe(t.Context())
		w.Must(err)
		r, err := interval.Rehearse(t.Context(), counter)
		w.Must(err)
		if !slices.Equal(replays, want) || r.From != from || r.Calls() != 3 {
			t.Errorf("frugal=%v: got %d calls after %d and the replays %q, want 3 after %d and %q", frugal, r.Calls(), r.From, replays, from, want)
		}
	}
}

// Each sampled call meets its own original state, whether that is copied or rolled back. The old put leaves out
// a field in every second row, and the new take needs that field.
func TestSampleIsTheSameWithoutCopies(t *testing.T) {
	const box = `local B = object("box", {%s})
function B:init() self.rows, self.migrations = {}, 0 end
function B.replicated:put(i) self.rows[i] = {n = %s} end
function B.replicated:take(i) local row = self.rows[i] self.rows[i] = nil %s end
%s`
	script := func(options, n, check, migrate string) []command.Script {
		return []command.Script{{Name: "box.lua", Source: fmt.Sprintf(box, options, n, check, migrate)}}
	}
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(script("version = 1", "i % 2 == 0 and i or nil", "", "")...)
	var last uint64
	for i := 0; i < 10; i += 2 {
		last = w.Commit(historytest.Call("box", "put", i), historytest.Call("box", "put", i+1), historytest.Call("box", "take", i), historytest.Call("box", "take", i+1))
	}
	for name, c := range map[string]struct {
		options, migrate  string
		sampled, failures uint64
	}{
		"at once":  {"", `function B:migrate() self.migrations = self.migrations + 1 end`, 20, 5},
		"in steps": {", stepwise = true", `function B:migrate(from, step) if step then self.migrations = 1 end return not step end`, 20, 5},
		"rejected": {"", `function B:migrate() self.migrations = 1 assert(not self.rows[1]) end`, 18, 4},
	} {
		for _, frugal := range []bool{false, true} {
			p := open(t, "n1", fs)
			p.frugal = frugal
			r, err := p.Rehearse(t.Context(), script("version = 2"+c.options, "i", "assert(row.n and self.migrations == 1)", c.migrate), 2, last)
			w.Must(err)
			if put, take := r.Methods[0], r.Methods[1]; r.Sampled != c.sampled || put.Failures() != 0 || take.Failures() != c.failures {
				t.Errorf("%s, frugal=%v: got %d sampled calls, %d failures of put and %d of take, want %d, 0 and %d",
					name, frugal, r.Sampled, put.Failures(), take.Failures(), c.sampled, c.failures)
			}
		}
	}
}
