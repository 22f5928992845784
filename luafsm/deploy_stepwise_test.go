package luafsm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// inventoryScript returns a script for an object with 45 rows, whose migration processes 10 rows
// per step. The migration fails when it reaches the row whose number is failAt; 0 means that it
// never fails.
func inventoryScript(version, failAt int) string {
	return fmt.Sprintf(`local S = object("inv", {version = %d, stepwise = true})
function S:init() self.rows, self.rung = {}, 0 for i = 1, 45 do self.rows[i] = {n = 1} end end
function S:migrate(from, cursor)
  local n = 0
  for id, row in table.range(self.rows, {from = cursor}) do
    if n == 10 then return id end
    assert(id ~= %d, "bad row")
    row.n, n = row.n + from, n + 1
  end
end
function S.replicated:arm() after(0, "ring") end
function S.replicated:ring() self.rung = self.rung + 1 return self.rung end
function S.query:sum() local s = 0 for _, row in pairs(self.rows) do s = s + row.n end return s, self.rung end`, version, failAt)
}

func inventoryRig(t *testing.T) *rig {
	r := newRig(t)
	r.mustDeploy("inv.lua", inventoryScript(1, 0))
	r.mustDeploy("shop.lua", `local S = object "shop"
function S.replicated:peek() return pcall(function() return inv.rows[1].n end) end
function S.replicated:ping() return "pong" end`)
	return r
}

func (r *rig) sum(object string) string {
	return show(r.query(command.AppendQuery(nil, object, "sum", nil)))
}

// finishMigrations applies log entries until no migration or timer is pending, and returns the
// number of entries that it applied. Each entry holds three tick commands. A tick is the command
// that a leader proposes to advance migrations and to fire timers.
func (r *rig) finishMigrations() (entries int) {
	for ; entries < 100; entries++ {
		_, hasTimer := r.m.NextTimer()
		if running, _ := r.m.Migrations(); running == 0 && !hasTimer {
			break
		}
		r.apply(command.AppendTick(nil), command.AppendTick(nil), command.AppendTick(nil))
		// Restore from a snapshot after each entry, to check that any node can continue the
		// migration.
		r.m = restored(r.t.(*testing.T), r.m)
	}
	return entries
}

func TestStepwiseMigration(t *testing.T) {
	r := inventoryRig(t)
	r.cmd(command.AppendCreate(nil, 0, 0, "inv2", "inv"))
	r.call("inv", "arm")
	session := r.openSession()
	r.expect("deploy", r.cmd(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "inv.lua", Source: inventoryScript(2, 0)}}))[:19], "inv: version 1 to 2")

	ring := sessionCall(session, 1, 0, "inv", "ring")
	for what, res := range map[string]command.Result{
		"call":           r.apply(ring)[0],
		"query":          r.query(command.AppendQuery(nil, "inv", "sum", nil)),
		"field":          r.query(command.AppendGet(nil, "inv", args("rows", 1))),
		"instance":       r.query(command.AppendGet(nil, "inv2", nil)),
		"another object": r.call("shop", "peek"),
	} {
		if res.Code != command.CodeOverloaded {
			t.Errorf("%s during the migration: %s", what, show(res))
		}
	}
	r.expect("another object alone", show(r.call("shop", "ping")), "pong")
	if got := r.tryDeploy("inv.lua", inventoryScript(3, 0)); !strings.Contains(got, "inv is being migrated to version 2") {
		t.Errorf("a further version: %s", got)
	}
	// Nine migration steps are left, and each takes about one log entry. Allow for one entry more
	// or fewer, because a single entry can finish migrating one object and start on the next.
	if entries := r.finishMigrations(); entries < 8 || entries > 10 {
		t.Errorf("%d entries", entries)
	}
	r.expect("each row once, and the timer", r.sum("inv"), "90 1")
	r.expect("instance", r.sum("inv2"), "90 0")
	r.expect("the retry of the call", show(r.apply(ring)[0]), "2")
}

func TestStepwiseMigrationFails(t *testing.T) {
	r := inventoryRig(t)
	if got := r.tryDeploy("inv.lua", inventoryScript(2, 5)); !strings.HasSuffix(got, "bad row") {
		t.Errorf("a failure of the first step: %s", got)
	}
	r.mustDeploy("inv.lua", inventoryScript(2, 25))
	r.finishMigrations()
	d := codec.NewDecoder(r.query(command.AppendListMigrations(nil)).Values[1:])
	if l, err := command.DecodeMigrationList(&d); err != nil || l.Failed != 1 || l.Migrations[0].Steps != 2 || string(l.Migrations[0].Cursor) != "\x15" || !strings.HasSuffix(l.Migrations[0].Error, "bad row") {
		t.Fatalf("%+v, %v", l, err)
	}
	if got := r.sum("inv"); !strings.HasPrefix(got, "overloaded: inv is unavailable") {
		t.Errorf("halted: %s", got)
	}

	dropped := *r
	dropped.m = restored(t, r.m)
	dropped.expect("drop", dropped.cmd(command.AppendDrop(nil, 0, 0, "inv")), "")
	if running, halted := dropped.m.Migrations(); running+halted != 0 {
		t.Error("the migration outlives its object")
	}

	r.mustDeploy("inv.lua", inventoryScript(2, 0))
	r.finishMigrations()
	r.expect("resumed", r.sum("inv"), "90 0")
}

func TestWatchSeesNoHalfMigration(t *testing.T) {
	r := inventoryRig(t)
	r.m.WatchPlace("inv", nil)
	r.mustDeploy("inv.lua", inventoryScript(2, 0))
	for running := 1; running > 0; running, _ = r.m.Migrations() {
		if changes := r.m.Changes(); changes != nil {
			t.Fatalf("%d changes before the end", len(changes))
		}
		r.apply(command.AppendTick(nil))
	}
	if c := r.m.Changes(); len(c) != 1 || showValues(c[0].Path) != "" || c[0].Value == nil {
		t.Errorf("at the end: %+v", c)
	}
}

func TestLongQuery(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("q.lua", `local Q = object "q"
function Q.query:count(n) pcall(function() for _ = 1, n do end end) return #("x"):rep(n) end`)
	r.cmd(command.AppendSetting(nil, 0, 0, "instructions", 1000))
	r.cmd(command.AppendSetting(nil, 0, 0, "query_instructions", 500_000))
	v := r.m.Publish()
	defer v.Release()
	yields, stop := 0, error(nil)
	q := &Querier{Yield: func() error { yields++; return stop }}
	count := func(n int) string {
		yields = 0
		return show(decodeResult(t, q.Query(v, command.AppendQuery(nil, "q", "count", args(n)), nil)))
	}
	if got := count(500); got != "500" || yields != 0 {
		t.Errorf("a short query: %s after %d yields", got, yields)
	}
	if got := count(450_000); got != "450000" || yields != 5 {
		t.Errorf("a long query: %s after %d yields", got, yields)
	}
	r.expect("too long", count(500_000), "budget: q.lua:2: instruction limit reached; "+remedyQuery)
	stop = errors.New("the client has left")
	r.expect("cancelled", count(450_000), "timeout: q.lua:2: the client has left")
}

func TestBudgetErrorsNameTheRemedy(t *testing.T) {
	const spin = "while true do end"
	for _, c := range []struct{ top, migrate, call, want string }{
		{top: spin, want: "top level"},
		{migrate: spin, want: "deploy_instructions, or migrate in steps"},
		{call: spin, want: "setting instructions"},
		{call: `return ("x"):rep(2 ^ 25)`, want: "string_bytes"},
		{call: `for _ = 1, 100 do local s = ("x"):rep(2 ^ 20) end`, want: "call_bytes"},
		{call: `return ("x"):rep(5000)`, want: "message_bytes"},
		{call: `local function f() return 1 + f() end f()`, want: "recursion"},
		{call: `for _ = 1, 2000 do emit("e") end`, want: "at most 1000"},
	} {
		r := newRig(t)
		r.cmd(command.AppendSetting(nil, 0, 0, "message_bytes", 4096))
		r.cmd(command.AppendSetting(nil, 0, 0, "deploy_instructions", 2e6))
		r.mustDeploy("b.lua", `object "b"`)
		res := r.deploy("b.lua", `local B = object("b", {version = 2}) function B:migrate() `+c.migrate+` end function B.replicated:go() `+c.call+` end `+c.top)
		if c.call != "" {
			res = r.call("b", "go")
		}
		if res.Code != command.CodeBudget || !strings.Contains(res.Message, c.want) {
			t.Errorf("%+v: %s", c, show(res))
		}
	}
}
