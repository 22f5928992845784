package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
)

const usesLaterObject = `local Early, Late = object "early", object "late"
function Early:init()
  self.seen = late.value
  late:set(1000)
  after(1, "ring")
end
function Early.replicated:ring() end
function Late:init() self.value, self.timer = 0, after(2, "set", 5) end
function Late.replicated:set(value) self.value = value end`

// If the init method of one object uses a second object, the second object's init must run first,
// and only once. Version 3 of the state machine ran it afterwards, which overwrote the first
// object's writes. That behaviour is kept under version 3, so that old logs replay unchanged.
func TestInitRunsBeforeFirstUse(t *testing.T) {
	for version, want := range map[int]string{3: "nil 0", MachineVersion: "0 1000"} {
		r := rigAt(t, version)
		r.mustDeploy("s.lua", usesLaterObject)
		if got := r.field("early", "seen") + " " + r.field("late", "value"); got != want {
			t.Errorf("version %d: got %s, want %s", version, got, want)
		}
		if timers := r.m.store.Section(sectionTimers).Count(nil) / 2; timers != 2 {
			t.Errorf("version %d: %d timers", version, timers)
		}
	}
}

// During a deploy, a migrate or init method may call another object whose own migration has not run
// yet. That migration must then run before the call. Here each wallet's money must be converted to
// cents before a payment is added to it.
func TestMigrateRunsBeforeFirstUse(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("s.lua", `object "bonus"
local Wallet = object "wallet"
object("wallet2", "wallet")
function Wallet:init() self.money = 3 end`)
	r.mustDeploy("s.lua", `local Bonus, New = object("bonus", {version = 2}), object "added"
local Wallet = object("wallet", {version = 2})
object("wallet2", "wallet")
function Bonus:migrate() wallet:pay(50) end
function New:init() wallet2:pay(7) end
function Wallet:migrate() self.money = self.money * 100 end
function Wallet.replicated:pay(cents) self.money = self.money + cents end`)
	if got := r.field("wallet", "money") + " " + r.field("wallet2", "money"); got != "350 307" {
		t.Errorf("the wallets hold %s", got)
	}
}

// Each of two migrations reads the other's object. The one that began first is seen as it is, and the
// report has one warning for all instances, which does not fail a dry run. Version 4 rejected the
// deploy, even if the code caught the error.
func TestMigrationsReadEachOther(t *testing.T) {
	const before = `local A, B = object "a", object "b"
object("b2", "b")
function A:init() self.n = 1 end
function B:init() self.n = 10 end`
	const after = `local A, B = object("a", {version = 2}), object("b", {version = 2})
object("b2", "b")
function A:migrate() self.n = 2 self.sum = b.sum + b2.sum end
function B:migrate() pcall(function() self.sum = self.n + a.n + a.n end) end`
	r := newRig(t)
	r.mustDeploy("s.lua", before)
	report := r.deployAll("s.lua", after)
	const want = "s.lua:4:1: warning: b and a use each other in init or migrate, so b sees a unfinished [migration-cycle]"
	if strings.Count(report, "warning") != 1 || !strings.Contains(report, want) {
		t.Errorf("got the report %s", report)
	}
	if d, _ := diag.Parse(want); d.Code != diag.MigrationCycle || d.Level != diag.Warning || d.String() != want {
		t.Errorf("clients read the warning as %+v", d)
	}
	r.expect("the sum", r.field("a", "sum"), "28")

	r = rigAt(t, 4)
	r.mustDeploy("s.lua", before)
	r.expect("version 4", r.deploy("s.lua", after).Message,
		"s.lua:4: init or migrate methods form a cycle: a uses b uses a; let one of them finish without the others")
}

func TestNestedInitFailures(t *testing.T) {
	const objects = `local A, B, C = object "a", object "b", object "c"` + "\n"
	for _, c := range []struct{ name, source, want string }{
		{"an object may use its own name", `function A:init() a.n = b.n end function B:init() b.n = 1 end`, "a: new"},
		{"a method of a prepared object may use the caller",
			`function A:init() self.n = 1 b:read() end function B.replicated:read() self.n = a.n end`, "a: new"},
		{"pcall does not hide another object's error",
			`function A:init() pcall(function() return b end) end function B:init() self.n = 1 error("broken") end`, "script: s.lua:2: broken"},
		{"each init has the budget of a call",
			`function A:init() for _ = 1, 400000 do end b.n = 1 for _ = 1, 400000 do end end function B:init() for _ = 1, 900000 do end end`, "a: new"},
		{"a nested init does not extend the outer budget",
			`function A:init() for _ = 1, 600000 do end b.n = 1 for _ = 1, 600000 do end end function B:init() end`,
			"budget: s.lua:2: instruction limit reached; " + remedyCall},
		{"a nested init has no more than a call's budget",
			`function A:init() b.n = 1 end function B:init() for _ = 1, 1100000 do end end`, "budget: s.lua:2: instruction limit reached; " + remedyCall},
	} {
		r := newRig(t)
		res := r.deploy("s.lua", objects+c.source)
		got := show(res)
		if res.Code != command.CodeOK {
			got = res.Code.String() + ": " + res.Message
		}
		if !strings.HasPrefix(got, c.want) || r.m.Has("a") != (res.Code == command.CodeOK) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

// The init method of the object "a" uses the object "b", which makes b's init method run in the
// middle of a's. Both methods must share the deploy's instruction budget, and the deploy must be
// charged for the steps of both.
func TestNestedInitSharesTheDeployBudget(t *testing.T) {
	const source = `local A, B = object "a", object "b"
function A:init() b.n = 1 for _ = 1, 600000 do end end
function B:init() for _ = 1, 600000 do end end`
	r := newRig(t)
	r.set("deploy_instructions", 1_100_000)
	if res := r.deploy("s.lua", source); !strings.HasSuffix(res.Message, remedyDeploy) {
		t.Errorf("got %s: %s", res.Code, res.Message)
	}
	r.set("deploy_instructions", 1_300_000)
	before := r.m.Charged().Steps
	r.mustDeploy("s.lua", source)
	if steps := r.m.Charged().Steps - before; steps < 1_200_000 || steps > 1_300_000 {
		t.Errorf("%d steps were charged", steps)
	}
}

// Version 3 also passes a new object to the migration, which must not report it as defined again.
func TestNewObjectIsNotDefinedAgain(t *testing.T) {
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "s.lua", Source: usesLaterObject}})
	for _, version := range []int{3, MachineVersion} {
		r := rigAt(t, version)
		report := func() string { return show(decodeResult(t, r.m.DryRun(deploy, r.clock, nil))) }
		if got := report(); !strings.Contains(got, "late: new") || strings.Contains(got, "defined again") {
			t.Errorf("version %d, new objects: %s", version, got)
		}
		r.mustDeploy("s.lua", usesLaterObject)
		r.mustDeploy("s.lua", "")
		if got := report(); !strings.Contains(got, "late: defined again") {
			t.Errorf("version %d, objects without a definition: %s", version, got)
		}
	}
}
