package model

import (
	"bytes"
	_ "embed"
	"fmt"
	"math/rand/v2"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

// These are the objects that the model test uses. The two prototypes are defined by scripts, and
// each of the four instances is created from one of the prototypes.
//
// The migration of "bonus" pays money into "accounts", so the order of migrations matters. Objects
// are migrated in alphabetical order. To cover both orders, "a1" and "a2" sort before the
// prototypes, whereas "z1" and "z2" sort after them.
var (
	prototypes = []string{"accounts", "bonus"}
	instances  = []string{"a1", "a2", "z1", "z2"}
	objects    = append(prototypes[:2:2], instances...)
)

// An action is one kind of operation that the model test can pick at random. Its nextCommand
// function generates the command to append to the log. That function may read the state, but does
// not see the effects of earlier commands in the same log entry.
type action struct {
	name        string
	weight      int
	nextCommand func(g *generator) []byte
}

var actions = []action{
	{"add", 8, func(g *generator) []byte { return g.call("add", 1+g.IntN(4), 1+g.IntN(9)) }},
	{"add all", 3, func(g *generator) []byte {
		return g.call("add_all", []any{map[string]any{"i": 1, "n": 1}, map[string]any{"i": 2, "n": pick[any](g, 2, "2")}})
	}},
	{"private", 1, func(g *generator) []byte { return g.call("tidy") }},
	{"pay", 4, func(g *generator) []byte { return g.call("pay", 1+g.IntN(4), 1+g.IntN(9)) }},
	{"draw", 2, func(g *generator) []byte { return g.call("draw") }},
	{"churn", 12, func(g *generator) []byte { return g.call("churn", 1+g.IntN(8)) }},
	{"churn and fail", 3, func(g *generator) []byte { return g.call("churn", 4, pick(g, "", "error", "cycle", "budget", "stack")) }},
	{"catch an error", 8, func(g *generator) []byte { return g.call("attempt", 1+g.IntN(4), g.IntN(4) > 0, 250*g.IntN(12)) }},
	{"mark", 4, func(g *generator) []byte { return g.call("set_mark", pick[any](g, 1, "a", "b", true)) }},
	{"shrink", 1, func(g *generator) []byte { return g.call("shrink") }},
	{"arm", 16, func(g *generator) []byte {
		return g.call("arm", pick(g, "ring", "ring", "ring", "ring", "grow", "cross", "flaky", "optional", "late"), 250*g.IntN(12))
	}},
	{"disarm", 3, func(g *generator) []byte { return g.call("disarm") }},
	{"exec", 4, func(g *generator) []byte {
		source := fmt.Sprintf("%s:churn(...) %s.repaired = index() %s", pick(g, objects...), pick(g, objects...), pick(g, "", "", "error('no')"))
		return g.maybeInSession(command.AppendExec(nil, source, must(client.EncodeArgs(1+g.IntN(8)))))
	}},
	{"repeat", 2, func(g *generator) []byte { return pick(g, g.sent[max(len(g.sent)-4, 0):]...) }},
	{"tick", 40, func(*generator) []byte { return command.AppendTick(nil) }},
	{"retry timers", 1, func(g *generator) []byte {
		if g.m.Version() < command.TimersAfter.Since() || g.IntN(3) == 0 {
			return command.AppendTimers(nil, command.RetryTimers, 0)
		}
		return command.AppendTimersAfter(nil, command.RetryTimers, pick[uint64](g, 0, 0, 1))
	}},
	{"discard timer", 6, func(g *generator) []byte {
		return command.AppendTimers(nil, command.DiscardTimers, pick(g, append(failedTimers(g.m), 1)...))
	}},
	{"create", 5, func(g *generator) []byte {
		return command.AppendCreate(nil, 0, 0, pick(g, instances...), pick(g, prototypes...))
	}},
	{"drop", 2, func(g *generator) []byte { return command.AppendDrop(nil, 0, 0, pick(g, objects...)) }},
	{"drop two", 1, func(g *generator) []byte {
		if g.m.Version() < command.DropAll.Since() {
			return command.AppendTick(nil)
		}
		return command.AppendDropAll(nil, []string{pick(g, instances...), pick(g, objects...)})
	}},
	{"load", 8, (*generator).nextLoadStep},
	{"deploy", 4, func(g *generator) []byte {
		versions, raise := versionsOf(g.m), g.IntN(3) > 0
		var scripts []command.Script
		for _, name := range pick(g, prototypes, prototypes[:1], prototypes[1:]) {
			c := config{name: name, version: max(versions[name], 1), stepwise: g.IntN(6) > 0, omitOptional: g.IntN(6) == 0, payAtStep: g.IntN(5)}
			c.strict = g.m.Version() > 2 && g.IntN(2) == 0
			c.indexes = g.IntN(uniqueCodes)
			if !c.stepwise && g.m.Version() >= command.IndexesMachineVersion { // a duplicate would halt a migration, or block the upgrade
				c.indexes = uniqueCodes
			}
			if hasSchemas(g.m.Version()) {
				c.schema = pick(g, "", "Loose", "Tight", "Tight")
			}
			if raise {
				c.version++
			}
			scripts = append(scripts, c.script())
		}
		return deploy(scripts...)
	}},
	{"deploy a slow index", 3, (*generator).deploySlowIndex},
	{"deploy all again", 1, func(g *generator) []byte { return deploy(describe(g.m).Scripts...) }},
	{"roll back", 2, func(g *generator) []byte {
		scripts := []command.Script{clockScript}
		if g.m.Version() > 2 {
			for _, d := range queryOne(g.m, command.AppendDeploymentsQuery(nil, true), command.DecodeDeployments) {
				if d.Previous != "" && g.IntN(2) == 0 {
					scripts = append(scripts, command.Script{Name: d.Script, Source: d.Previous})
				}
			}
		}
		if hasSchemas(g.m.Version()) && g.IntN(2) == 0 {
			return command.AppendSuspend(nil, nil, scripts)
		}
		return deploy(scripts...)
	}},
	{"open a session", 4, func(g *generator) []byte {
		return command.AppendBy(nil, (*g.m.Users())[pick(g, users...)].Login(), command.AppendOpen(nil))
	}},
	{"deploy module", 2, func(g *generator) []byte { return deploy(moneyModule(g.IntN(2) == 0)) }},
	{"replace module", 1, func(g *generator) []byte {
		return command.AppendReplace(nil, []command.Script{moneyModule(g.IntN(2) == 0)}, []command.Script{moneyModule(g.IntN(2) == 0)})
	}},
	{"quota", 2, func(g *generator) []byte {
		return command.AppendSetting(nil, 0, 0, "state_bytes", float64(pick(g, 0, 0, g.m.Usage().Bytes+g.Int64N(1500))))
	}},
}

// generator holds the random source and the state that actions use to generate commands.
type generator struct {
	*rand.Rand
	*recorder
	lastSeq uint64
	sent    [][]byte // the commands sent so far in the generator's session

	loadSteps [][]byte // the rest of the current load
}

const session = 42

// users open more sessions than the cluster allows. They must never displace the generator's only one.
var users = []string{"site", "worker"}

const sessionsMax = 6

func addUser(i int) []byte {
	key := bytes.Repeat([]byte{byte(i + 1)}, 32)
	return command.AppendSetUser(nil, 0, 0, users[i], key, key, []string{"call"})
}

func (g *generator) next() action {
	total := 0
	for _, a := range actions {
		total += a.weight
	}
	for i, n := 0, g.IntN(total); ; i++ {
		if n -= actions[i].weight; n < 0 {
			return actions[i]
		}
	}
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

// call returns a command that calls the given method on a randomly chosen object.
func (g *generator) call(method string, args ...any) []byte {
	return g.maybeInSession(call(pick(g, objects...), method, args...))
}

// maybeInSession wraps cmd in the generator's client session half of the time, and otherwise
// returns it unchanged.
func (g *generator) maybeInSession(cmd []byte) []byte {
	if g.IntN(2) == 0 {
		g.lastSeq++
		cmd = command.AppendIn(nil, cmd, session, g.lastSeq, max(g.lastSeq, 5)-5)
		g.sent = append(g.sent, cmd)
	}
	return cmd
}

func call(object, method string, args ...any) []byte {
	return command.AppendCall(nil, 0, 0, object, method, must(client.EncodeArgs(args...)))
}

func deploy(scripts ...command.Script) []byte { return command.AppendDeploy(nil, 0, 0, scripts) }

var (
	//go:embed testdata/object.lua
	objectSource string
	//go:embed testdata/junk.lua
	junkSource string
)

// config selects a variant of testdata/object.lua.
type config struct {
	name          string
	version       int
	stepwise      bool
	strict        bool
	omitOptional  bool   // omits the method named "optional"
	noopMigration bool   // the script's migrate method changes nothing
	payAtStep     int    // migration step at which "bonus" pays money into "accounts"; 0 means never
	indexes       int    // a variant in testdata/items.lua
	schema        string // the name of a class, or empty
}

func (c config) script() command.Script {
	if c.name == "accounts" {
		c.payAtStep = 0
	}
	return command.Script{Name: c.name + ".lua", Source: fmt.Sprintf("local config = {name = %q, version = %d, stepwise = %v, strict = %v, lean = %v, idle = %v, pay_at = %d, indexes = %d, schema = %q} %s",
		c.name, c.version, c.stepwise, c.strict, c.omitOptional, c.noopMigration, c.payAtStep, c.indexes, c.schema, objectSource)}
}

// moneyModule returns the Lua module that migrations use to convert account balances. Paying into
// an account before the conversion gives a different balance than paying after it, so the balances
// reveal migrations that ran in the wrong order. If withBug is true, the conversion fails for some
// balances.
func moneyModule(withBug bool) command.Script {
	return command.Script{Name: "money.lua", Source: fmt.Sprintf(
		`return {convert = function(n) assert(not %v or n %% 3 > 0, "a bug") return (n * 7 + 1) %% 1000003 end}`, withBug)}
}

// clockScript defines the Lua object "clock". After a call to clock:spin(true), the object keeps
// setting timers with no delay, so that one is always due.
var clockScript = command.Script{Name: "clock.lua", Source: `local C = object "clock"
function C.replicated:spin(on) self.on = on self:turn() end
function C.replicated:turn() if self.on then after(0, "turn") end end`}

func firstScripts() []command.Script {
	return []command.Script{moneyModule(false), {Name: "junk.lua", Source: junkSource}, {Name: "items.lua", Source: itemsSource}, clockScript,
		config{name: "accounts", version: 1}.script(), config{name: "bonus", version: 1}.script()}
}
