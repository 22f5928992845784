package luafsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// slowLoop makes a method too slow for a quick trial.
const slowLoop = " for _ = 1, 150000 do end "

// deployOfStock returns a deploy of the object stock, with more options and more code.
func deployOfStock(options, code string) []byte {
	return command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "stock.lua", Source: `
---@class Stock: syncsh.Object<Stock>
---@field rows table<integer, {n: integer, at: {due: number}}>
local S = object("stock", {` + options + `})
function S:init() self.rows = {} end
---@private
function S.replicated:ring(id) self.rows[id] = nil end
` + code}})
}

func migrationOfStock(options, body string) []byte {
	return deployOfStock("version = 2, "+options, "function S:migrate() "+body+" end")
}

func newStock(t *testing.T, rows int) *rig {
	r := newRig(t)
	r.mustApply(deployOfStock("", "function S.replicated:later() after(1000, 'later') end"))
	r.mustExec(fmt.Sprintf(`for i = 1, %d do stock.rows[i] = {n = i, at = {due = 500 + i %% 1000}} end`, rows))
	return r
}

// A countingHost stops a trial when refuse returns an error.
type countingHost struct {
	refuse func(growing bool) error
	lent   int
	most   int // if not 0, Lend refuses more
}

var errStoppedByHost = errors.New("stopped by the host")

func (h *countingHost) Pace(growing bool) error {
	if h.refuse == nil {
		return nil
	}
	return h.refuse(growing)
}

func (h *countingHost) Lend(n int) error {
	if h.lent += n; h.most > 0 && h.lent > h.most {
		return errStoppedByHost
	}
	return nil
}

func (r *rig) slowTrial(deploy []byte) *SlowTrial {
	r.t.Helper()
	quick, slow := r.m.TryUnlessSlow(deploy, r.clock, true)
	if slow == nil {
		r.t.Fatalf("the machine has run the whole trial: %s", describeTrial(r.t, quick))
	}
	return slow
}

func describeTrial(t testing.TB, trial Trial) string {
	result := decodeResult(t, trial.Result)
	var omissions []string
	for _, o := range trial.Omissions {
		omissions = append(omissions, fmt.Sprint(o.Text(), o.Script, o.Line, o.Optional, o.StartsFalse))
	}
	return fmt.Sprintln(result.Code, result.Message, show(result), trial.Preview, omissions, trial.Risks, trial.Unbuilt, trial.Rollback)
}

type forkCase struct {
	name    string
	rows    int
	prepare func(r *rig) // may be nil
	deploy  []byte
	want    string // a part of the report
}

// A trial on a fork reports what the machine itself would have. Calls overwrite every row before the fork runs, and
// continue while it does, so a read of the live state changes the report, or alerts the race detector.
func TestSlowTrialReportsAsTheMachineWould(t *testing.T) {
	const (
		few, many = 300, quickTrialEntries + 500
		byN       = `indexes = {rows = {by_n = {"n", unique = true}}}`
		converts  = byN + `, convert = {rows = {[2] = function(row) row.n = row.n + row.at.due * 1000 return row end}}`
	)
	converted := func(name string, rows int, options, body, want string) forkCase {
		deploy := migrationOfStock(converts+options, slowLoop+body)
		c := forkCase{name: name, rows: rows, deploy: deploy, want: want}
		if rows == many {
			c.prepare = func(r *rig) { r.buildFor(deploy) }
		}
		return c
	}
	for _, c := range []forkCase{
		converted("a conversion in one step", few, "", `self.first = self.rows[1].n`, "501001"),
		converted("a finished conversion", many, `, schema = "Stock"`, `self.rows[1].n = self.rows[2].n + 1`, "502003"),
		converted("a duplicate after a conversion", many, "", `self.rows[2].n = self.rows[1].n`, "by_n"),
		converted("a mismatch after a conversion", few, `, schema = "Stock"`, `self.rows[2].at.due = "x"`, "stock.rows[2].at.due"),
		{name: "rewritten rows", rows: few, want: "timer: stock:ring",
			deploy: migrationOfStock("", slowLoop+`for _, row in pairs(self.rows) do row.m = row.n % 3 end after(5, "ring", 1) emit("moved")`)},
		{name: "a late error", rows: few, want: `"due":501`,
			deploy: migrationOfStock("", slowLoop+`error(json.encode(copy(self.rows[1])))`)},
		{name: "a random number", rows: few, want: "lucky",
			deploy: migrationOfStock("", slowLoop+`self.lucky = math.random(1e9)`)},
		{name: "a row as the cursor", rows: few, want: "only the first step",
			deploy: migrationOfStock("stepwise = true", slowLoop+`return self.rows[1]`)},
		{name: "a duplicate", rows: few, want: "by_n",
			deploy: migrationOfStock(byN, slowLoop+`self.rows[2].n = 3`)},
		{name: "a mismatch", rows: few, want: "stock.rows[2].n",
			deploy: migrationOfStock(`schema = "Stock"`, slowLoop+`self.rows[2].n = "x"`)},
		{name: "a scan beyond the budget", rows: many, want: "syncsh settings deploy_instructions",
			prepare: func(r *rig) { r.set("deploy_instructions", 160_000) },
			deploy:  migrationOfStock(`schema = "Stock"`, slowLoop)},
		{name: "an init beyond the budget of a call", rows: few, want: "instruction limit",
			prepare: func(r *rig) { r.set("instructions", 140_000) },
			deploy:  deployOfStock("", `local N = object "new" function N:init()`+slowLoop+`end`)},
		{name: "a slow init that only the checks run", rows: few, want: "stock.limit",
			deploy: deployOfStock("", `function S:init() self.rows, self.limit = {}, 5`+slowLoop+`end`)},
		{name: "deadlines in an unbuilt index", rows: many, want: "overdue-rows",
			deploy: deployOfStock(`indexes = {rows = {by_due = {"at.due", fire = "ring"}}}`, "")},
		{name: "a dropped table", rows: many, want: fmt.Sprint(many),
			deploy: migrationOfStock("", `self.rows = {}`)},
		{name: "broken timers", rows: few, want: "has pending timers",
			prepare: func(r *rig) { r.callMany(many, "stock", "later", func(int) []any { return nil }) },
			deploy:  deployOfStock("", "")},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newStock(t, c.rows)
			if c.prepare != nil {
				c.prepare(r)
			}
			want := describeTrial(t, r.m.Try(c.deploy, r.clock, true))
			r.expectPart("the machine's report", want, c.want)
			digest := r.m.Digest()
			slow := r.slowTrial(c.deploy)
			if r.m.Digest() != digest {
				t.Error("the quick trial has changed the state")
			}

			r.set("deploy_instructions", 1e7)
			r.mustExec(`for _, row in pairs(stock.rows) do row.n, row.at.due = -row.n, "never" end stock.rows[1].at.note = ("x"):rep(1e5)`)
			tried := make(chan Trial)
			go func() {
				trial, err := slow.Run(new(countingHost))
				if err != nil {
					t.Error(err)
				}
				tried <- trial
			}()
			for range 5 {
				r.mustExec(`for i = 1, 200 do stock.rows[i].at.due = i stock.rows[i + 1] = {n = -i, at = {}} end stock:later()`)
			}
			r.expect("the fork's report", describeTrial(t, <-tried), want)
			if held := r.m.store.Versions(); held != 0 {
				t.Errorf("%d versions are still held", held)
			}
		})
	}
}

func TestQuickTrialNeedsNoFork(t *testing.T) {
	r := newStock(t, quickTrialEntries+500)
	trial, slow := r.m.TryUnlessSlow(migrationOfStock("", `self.limit = 5`), r.clock, true)
	if slow != nil || !slices.ContainsFunc(trial.Preview, func(line string) bool { return strings.Contains(line, "limit") }) {
		t.Errorf("got the slow trial %v and the preview %q, want only a preview of limit", slow, trial.Preview)
	}
	r.mustExec(slowLoop) // later calls get their whole budget
}

// The host can stop a trial that computes, writes or allocates, even if the script catches errors.
// A fork lists all objects again. If that list would take much of a node's memory, the machine runs the trial itself.
func TestManyObjectsGetNoFork(t *testing.T) {
	r := newStock(t, 1)
	r.set(command.DerivedQuota, 1<<20)
	deploy := migrationOfStock("", slowLoop)
	if _, err := r.slowTrial(deploy).Run(new(countingHost)); err != nil {
		t.Fatal(err)
	}
	for i := range 500 {
		r.mustApply(command.AppendCreate(nil, 0, 0, fmt.Sprint("stock", i), "stock"))
	}
	trial, slow := r.m.TryUnlessSlow(migrationOfStock("", "if self == stock then "+slowLoop+" end"), r.clock, true)
	if slow != nil || !succeeded(trial.Result) {
		t.Errorf("got the slow trial %v and the result %q, want only a success", slow, trial.Result)
	}
}

func TestHostStopsSlowTrial(t *testing.T) {
	always := func(bool) error { return errStoppedByHost }
	ifGrowing := func(growing bool) error {
		if growing {
			return errStoppedByHost
		}
		return nil
	}
	const writes = `for _, row in pairs(self.rows) do row.m, row.at.m = 1, 1 end`
	r := newStock(t, quickTrialEntries)
	digest := r.m.Digest()
	for body, host := range map[string]*countingHost{
		`while true do pcall(function() while true do end end) end`: {refuse: always},
		slowLoop + writes: {refuse: ifGrowing},
		slowLoop + `pcall(function() ` + writes + ` end)`:          {refuse: ifGrowing},
		slowLoop + `for _ = 1, 20 do local s = ("x"):rep(1e5) end`: {most: 1 << 20},
	} {
		if _, err := r.slowTrial(migrationOfStock("", body)).Run(host); err != errStoppedByHost {
			t.Errorf("%s: got %v, want the host's error", body, err)
		}
	}
	if r.m.Digest() != digest || r.m.store.Versions() != 0 {
		t.Errorf("the trials have changed the state, or hold %d versions", r.m.store.Versions())
	}
}

// A node is only sure to have call_bytes for queries, although the deploy and each init may allocate that much.
func TestSlowTrialBorrowsNoMoreThanACall(t *testing.T) {
	r := newStock(t, 1)
	r.set("call_bytes", explainLoanMin)
	const allocates = slowLoop + `for _ = 1, 30 do local s = ("x"):rep(1e5) end`
	host := new(countingHost)
	trial, err := r.slowTrial(deployOfStock("version = 2", "function S:init()"+allocates+" end function S:migrate()"+allocates+" end")).Run(host)
	if err != nil || !succeeded(trial.Result) || host.lent != explainLoanMin {
		t.Errorf("got %v and a loan of %d, want success and %d", err, host.lent, explainLoanMin)
	}
}

func TestSlowTrialOnlyEstimatesTheQuota(t *testing.T) {
	r := newStock(t, 100)
	r.mustSetQuota(r.m.Usage().Bytes + 50_000)
	trial, _ := r.slowTrial(migrationOfStock("", slowLoop+`self.text = ("x"):rep(1e5)`)).Run(new(countingHost))
	if result := decodeResult(t, trial.Result); !overQuota(result) || !trial.Estimated {
		t.Errorf("got %s, estimated %v; want an estimated refusal", show(result), trial.Estimated)
	}
}
