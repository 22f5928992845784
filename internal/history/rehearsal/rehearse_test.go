package rehearsal

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

func open(t testing.TB, path string, fs persist.FS) *Past {
	t.Helper()
	p, err := history.Open(path, fs)
	if err != nil {
		t.Fatal(err)
	}
	return Of(p)
}

// ledgerScript is a simplified version of the built-in ledger object. The built-in one would make
// this test several times slower.
const ledgerScript = `local Ledger = object "ledger"
function Ledger:init() self.accounts, self.last = {}, {} end
function Ledger.replicated:deposit(to, amount)
  self.accounts[to] = (self.accounts[to] or 0) + amount
  return self.accounts[to]
end
function Ledger.replicated:withdraw(from, amount)
  if self.accounts[from] < amount then error("not enough") end
  self.accounts[from] = self.accounts[from] - amount
  return self.accounts[from]
end
function Ledger.replicated:transfer(from, to, amount)
  if self.accounts[from] < amount then error("not enough") end
  self.accounts[from] = self.accounts[from] - amount
  self.accounts[to] = self.accounts[to] + amount
  self.last = {from = from, to = to}
end
`

// Past.Rehearse replays recorded calls against a new script, and reports where the results differ.
// This test rehearses up to 100,000 calls against a ledger script with a deliberate bug in one
// method. The rehearsal must report that bug and nothing else.
func TestRehearsalFindsMutant(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	correct := command.Script{Name: "ledger.lua", Source: ledgerScript}
	w.Deploy(correct)
	calls := 100_000
	if effort.Quick() {
		calls = 5000
	}
	var batch [][]byte
	var transfersOf77 []int // the positions in batch of the transfers whose amount is 77
	want := uint64(0)
	w.OnResult = func(i int, result []byte) {
		if slices.Contains(transfersOf77, i) && decode(result).Code == command.CodeOK {
			want++
		}
	}
	for i := range 50 {
		batch = append(batch, historytest.Call("ledger", "deposit", fmt.Sprint("a", i), 1000))
	}
	for i := len(batch); i < calls; i++ {
		// Only the accounts a0 to a49 exist. The second account is sometimes a50, so that some
		// calls fail.
		a, b, amount := fmt.Sprint("a", w.Random.IntN(50)), fmt.Sprint("a", w.Random.IntN(51)), w.Random.IntN(200)+1
		switch w.Random.IntN(4) {
		case 0:
			batch = append(batch, historytest.Call("ledger", "deposit", a, amount))
		case 1:
			batch = append(batch, historytest.Call("ledger", "withdraw", a, amount))
		default:
			if amount == 77 {
				transfersOf77 = append(transfersOf77, len(batch))
			}
			batch = append(batch, historytest.Call("ledger", "transfer", a, b, amount))
		}
		if len(batch) >= 100 {
			w.Commit(batch...)
			batch, transfersOf77 = nil, nil
		}
		if i%20_000 == 0 {
			w.Snapshot()
		}
	}
	p := open(t, "n1", fs)
	last, _ := p.Last()
	same, err := p.Rehearse(context.Background(), []command.Script{correct}, last-2000, last)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range same.Methods {
		if len(m.Differences) > 0 || m.Was != m.Now {
			t.Errorf("the same code: %s has %d differences, %d -> %d steps", m.Name, len(m.Differences), m.Was, m.Now)
		}
	}
	faulty := command.Script{Name: correct.Name, Source: strings.Replace(ledgerScript, "[to] + amount\n  self.last", "[to] + (amount == 77 and 76 or amount)\n  self.last", 1)}
	r, err := p.Rehearse(context.Background(), []command.Script{faulty}, 0, last)
	if err != nil {
		t.Fatal(err)
	}
	total := uint64(0)
	for _, m := range r.Methods {
		total += m.Calls
		if m.Name != "ledger:transfer" {
			if len(m.Differences) > 0 {
				t.Errorf("%s differs: %+v", m.Name, m.Differences[0])
			}
			continue
		}
		if len(m.Differences) != 1 || m.Differences[0].Kind != OtherState {
			t.Fatalf("%s: %d differences", m.Name, len(m.Differences))
		}
		if m.Differences[0].Calls != want || want == 0 {
			t.Errorf("%d calls differ, %d have the fault", m.Differences[0].Calls, want)
		}
	}
	if total+1 < uint64(calls)-100 || r.Untried > 0 || r.Migrates {
		t.Errorf("%d calls of %d, %d untried", total, calls, r.Untried)
	}
}

// TestRehearsalMigrates replays recorded calls against a newer version of the script. The rehearsal
// must first run the new script's migrate method, and then replay the calls on the migrated state.
// A later deploy of the old version in the history must not undo that.
func TestRehearsalMigrates(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	script := func(version int, inc string) command.Script {
		return command.Script{Name: "c.lua", Source: fmt.Sprintf(`local C = object("c", {version = %d})
function C:init() self.n = 0 end
function C:migrate() self.n = self.n * 10 end
function C.replicated:inc() self.n = self.n + 1 %s return self.n %% 10 end`, version, inc)}
	}
	w.Deploy(script(1, ""))
	w.Commit(historytest.Call("c", "inc"), historytest.Call("c", "inc"))
	w.Deploy(script(1, "local again = 1"))
	w.Commit(historytest.Call("c", "inc"), historytest.Call("c", "inc"))
	p := open(t, "n1", fs)
	r, err := p.Rehearse(context.Background(), []command.Script{script(2, "")}, 2, 6)
	if err != nil {
		t.Fatal(err)
	}
	// The rehearsal starts after the first two calls, and migrates the counter from 2 to 20. The
	// method returns the counter modulo 10, so the last two calls return 1 and 2 instead of the
	// recorded 3 and 4.
	if !r.Migrates || len(r.Methods) != 1 || r.Methods[0].Calls != 2 || r.Methods[0].Differences[0].Calls != 2 {
		t.Errorf("%+v %+v", r, r.Methods)
	}
	if _, err := p.Rehearse(context.Background(), []command.Script{{Name: "c.lua", Source: "x"}}, 2, 6); err == nil {
		t.Error("a script that can't be compiled is rehearsed")
	}
}

// The recorded history contains a migration that ran in several steps, and a call that was
// postponed because it arrived during that migration. Rehearse must be able to replay such a
// history.
func TestRehearsalInSteps(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(historytest.Accounts(1, ""))
	w.Commit(historytest.Call("acc", "add", 1))
	w.Deploy(historytest.Accounts(2, ""))
	during := w.Commit(historytest.Call("acc", "add", 1))
	w.FinishMigrations()
	last := w.Commit(historytest.Call("acc", "add", 1))
	p := open(t, "n1", fs)
	for _, c := range []struct {
		version              int
		from, calls, untried uint64
	}{{3, 0, 2, 1}, {3, during, 1, 0}, {2, 0, 1, 2}} {
		r, err := p.Rehearse(context.Background(), []command.Script{historytest.Accounts(c.version, "")}, c.from, last)
		if err != nil || r.Calls() != c.calls || r.Untried != c.untried || len(r.Methods[0].Differences) > 0 {
			t.Errorf("%+v: %+v, %v", c, r, err)
		}
	}
	if r, err := p.Rehearse(context.Background(), []command.Script{historytest.Accounts(2, "")}, 0, last-1); err != nil || r.Calls() != 0 {
		t.Errorf("with only the migration's ticks: %+v, %v", r, err)
	}
	if _, err := p.Rehearse(context.Background(), []command.Script{historytest.Accounts(3, `assert(i < 3, "a bug")`)}, 0, last); err == nil || !strings.Contains(err.Error(), "a bug; the migration of acc would halt at step 3") {
		t.Errorf("a later step that fails: %v", err)
	}
}

// A load brings back an overdue timer, which is released and fires in the same entry. With the rehearsed script, the
// loaded object is still migrating then, so that tick can't be compared.
func TestRehearsalOfTickAfterLoad(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	withTimer := func(version int) command.Script {
		s := historytest.Accounts(version, "")
		s.Source += "\n" + `function A.replicated:plan() after(1, "add", 1) end`
		return s
	}
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(withTimer(1))
	w.Commit(historytest.Call("acc", "plan"))

	var backup bytes.Buffer
	w.Must(w.Machine.Publish().Dump(&backup))
	var pages luafsm.PageList
	plan, err := luafsm.Extract(&backup, []string{"acc"}, luafsm.Options{}, &pages)
	w.Must(err)
	plan.Replace = true
	plan.Margin = 0
	w.Commit(tick)
	w.Commit(command.AppendLoadBegin(nil, 1, plan))
	for i, page := range pages {
		w.Commit(command.AppendLoadPage(nil, 1, uint64(i+1), page))
	}
	w.Commit(command.AppendLoadCommit(nil, 1, plan.Names()), command.AppendTimers(nil, command.RetryTimers, 0), tick)
	w.Commit(historytest.Call("acc", "plan"))
	last := w.Commit(tick)

	r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{withTimer(2)}, 0, last)
	w.Must(err)
	for _, m := range r.Methods {
		for _, d := range m.Differences {
			t.Errorf("%s at %d: %s, want no difference", m.Name, d.Index, d.Kind)
		}
	}
	if r.Calls() != 4 || r.Untried != 1 {
		t.Errorf("%d calls were compared and %d skipped, want 4 and 1", r.Calls(), r.Untried)
	}
}

// A retry gets the result of its first attempt with any scripts, so it proves nothing about them.
func TestRehearsalOmitsCallsThatDidNotRun(t *testing.T) {
	const session = 77
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(historytest.Accounts(1, ""))
	w.Commit(command.AppendOpenChosen(nil, session, 1))
	add := command.AppendIn(nil, historytest.Call("acc", "add", 1), session, 1, 0)
	first := w.Commit(add)
	w.Commit(add)
	last := w.Commit(command.AppendIn(nil, historytest.Call("acc", "add", 1), session+1, 1, 0)) // no such session
	p := open(t, "n1", fs)
	for _, version := range []int{1, 2} { // without and with a migration
		for from, want := range map[uint64]uint64{first - 1: 1, first: 0} {
			r, err := p.Rehearse(t.Context(), []command.Script{historytest.Accounts(version, "")}, from, last)
			if err != nil || r.Calls() != want || r.Untried > 0 || r.Sampled > want {
				t.Errorf("version %d from index %d: want %d calls, got %+v, %v", version, from, want, r, err)
			}
		}
	}
}

func TestRehearsalLeavesOtherMigrationsToTheLog(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	other := func(version int) command.Script {
		return command.Script{Name: "other.lua", Source: fmt.Sprintf(`local O = object("other", {version = %d})`, version)}
	}
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(historytest.Accounts(1, ""), other(1))
	from := w.Deploy(historytest.Accounts(2, "self.data.bob = random(1e9)"))
	w.FinishMigrations()
	last := w.Commit(historytest.Call("acc", "add", 1))
	r, err := open(t, "n1", fs).Rehearse(context.Background(), []command.Script{other(2)}, from, last)
	if err != nil || r.Calls() != 1 || len(r.Methods[0].Differences) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

// When Rehearse replays recorded calls against a new script, that script loads the latest deployed
// Lua modules, not the ones that were deployed when the calls were made.
func TestRehearsalUsesPresentModules(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	script := func(function string) command.Script {
		return command.Script{Name: "c.lua", Source: `local m, C = require("m"), object "c" function C.replicated:get() return m.` + function + `() end`}
	}
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(script("old"), command.Script{Name: "m.lua", Source: `return {old = function() return 1 end}`})
	w.Commit(historytest.Call("c", "get"))
	last := w.Deploy(command.Script{Name: "m.lua", Source: `local function f() return 1 end return {old = f, new = f}`})
	r, err := open(t, "n1", fs).Rehearse(context.Background(), []command.Script{script("new")}, 0, last)
	if err != nil || r.Calls() != 1 || len(r.Methods[0].Differences) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}
