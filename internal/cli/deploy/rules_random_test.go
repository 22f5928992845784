package deploy

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// These are the machine versions that brought savepoints, and that took the rules from modules.
const savepointsVersion, usersRulesVersion = 15, 16

// A pcallWorld is a machine whose objects have a method that shows what their pcall does.
type pcallWorld struct {
	*rand.Rand
	t       *testing.T
	m       *luafsm.Machine
	querier *luafsm.Querier
	story   []string // for a failure
	seen    map[string]int
}

var pcallObjects = []string{"bank", "mail", "shop"}

func (w *pcallWorld) oneOf(list ...string) string { return list[w.IntN(len(list))] }

func (w *pcallWorld) failf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(w.story, "\n"))
}

func (w *pcallWorld) decode(b []byte) command.Result {
	d := codec.NewDecoder(b)
	result, err := command.DecodeResult(&d)
	if err != nil {
		w.t.Fatal(err)
	}
	return result
}

func (w *pcallWorld) apply(cmd []byte) command.Result {
	data := codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: 1, Seed: 1, Count: 1}), cmd)
	var results luafsm.Results
	w.m.Apply(raft.Entry{Index: w.m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &results)
	return w.decode(results.At(0))
}

func (w *pcallWorld) query(q []byte) []byte {
	v := w.m.Publish()
	defer v.Release()
	return w.decode(w.querier.Query(v, q, nil)).Values
}

func (w *pcallWorld) deployed() *command.Description {
	return &command.Description{Scripts: w.m.Setup().Scripts()}
}

// module returns a new source for a module. It is a function like pcall, which may use a module with a higher number.
func (w *pcallWorld) module(n int) command.Script {
	sources := []string{
		`return function(f) return pcall(f) end`,
		`return function(f) local ok = xpcall(f, type) return ok end`,
		`local try = pcall return function(f) try(f) end`,
		`return function(f) _G.pcall(f) end`,
	}
	if n < 3 {
		sources = append(sources, fmt.Sprintf(`local try = require "m%d" return function(f) return try(f) end`, n+1+w.IntN(3-n)))
	}
	return command.Script{Name: fmt.Sprintf("m%d.lua", n), Source: fmt.Sprintf("%s\n-- %d", w.oneOf(sources...), w.IntN(3))}
}

// script returns a new source for an object.
func (w *pcallWorld) script(file, object string) command.Script {
	try := w.oneOf("pcall", `require "m1"`, `require "m2"`, `require "m3"`, `require "m3"`)
	body := w.oneOf("try(fail)", "try(fail)", "return try(fail)", "try(function() try(fail) end)", `self.seen = "none"`)
	return command.Script{Name: file, Source: fmt.Sprintf(`local O = object %q
local try = %s
local function run(self)
  self.seen = "undone"
  local function fail() self.seen = "kept" error("no") end
  %s
end
function O.replicated:probe() run(self) return self.seen end
-- %d`, object, try, body, w.IntN(3))}
}

// scriptOf returns the deployed script that defines an object.
func (w *pcallWorld) scriptOf(object string) (command.Script, bool) {
	scripts := w.deployed().Scripts
	if i := slices.IndexFunc(scripts, func(s command.Script) bool { return strings.Contains(s.Source, `object "`+object) }); i >= 0 {
		return scripts[i], true
	}
	return command.Script{Name: object + ".lua"}, false
}

// withModules adds the modules that the scripts require, as the command line does.
func (w *pcallWorld) withModules(scripts ...command.Script) (list []command.Script) {
	for _, s := range scripts {
		list = WithRequired(list, s, func(name string) (command.Script, bool) { return Deployed(w.deployed(), name) })
	}
	return list
}

// probe returns what each object's pcall does to the write of a function that fails.
func (w *pcallWorld) probe() map[string]string {
	found := map[string]string{}
	for _, object := range pcallObjects {
		values := string(w.apply(command.AppendCall(nil, 0, 0, object, "probe", codec.AppendArrayLen(nil, 0))).Values)
		for _, outcome := range []string{"kept", "undone"} {
			if strings.Contains(values, outcome) {
				found[object] = outcome
			}
		}
	}
	return found
}

// change applies a deploy, and checks that its report has named each object whose pcall then differs.
func (w *pcallWorld) change(what string, cmd []byte, scripts []command.Script) {
	before := w.probe()
	trial := w.m.Try(cmd, 1, false)
	lines, _ := command.ReadReport(w.decode(trial.Result))
	report := lint.Report(&trial, scripts, lines)
	w.story = append(w.story, fmt.Sprintf("%s: %q\n  %q", what, scripts, report))
	if w.apply(cmd).Code != command.CodeOK { // a rollback may define an object twice
		return
	}
	after := w.probe()
	for _, object := range pcallObjects {
		warned := slices.ContainsFunc(diag.InReport(report), func(d diag.Diagnostic) bool {
			return d.Code == diag.ChangedPcall && d.Level == diag.Risk && strings.HasPrefix(d.Text, "for "+object)
		})
		if was, is := before[object], after[object]; was != is && was != "" && is != "" {
			w.seen[what+" to "+is]++
			if !warned {
				w.failf("the write of %s was %s and is now %s, without a risk", object, was, is)
			}
		}
	}
	if w.m.Version() >= usersRulesVersion {
		w.checkOneRule(after)
	}
}

// checkOneRule checks that each pcall follows the script of its object.
func (w *pcallWorld) checkOneRule(outcomes map[string]string) {
	for object, outcome := range outcomes {
		script, _ := w.scriptOf(object)
		if version := w.m.Setup().Rules()[script.Name]; (outcome == "undone") != (version >= savepointsVersion) {
			w.failf("the write of %s is %s under the rules of version %d", object, outcome, version)
		}
	}
}

func (w *pcallWorld) deploy(what string, scripts ...command.Script) {
	w.change(what, command.AppendDeploy(nil, 0, 0, scripts), scripts)
}

func (w *pcallWorld) rollBack(name string) {
	d := codec.NewDecoder(w.query(command.AppendDeploymentsQuery(nil, true)))
	_, _ = d.ArrayLen() // the next read repeats an error
	records, err := command.DecodeDeployments(&d)
	if err != nil {
		w.t.Fatal(err)
	}
	var deployments []client.Deployment
	for _, r := range records {
		deployments = append(deployments, client.Deployment{Script: r.Script, Index: r.Index, Previous: r.Previous})
	}
	if plan, err := planRollback(w.deployed(), deployments, []string{name}); err == nil && plan.Err() == nil {
		w.change("rollback", command.AppendRollback(nil, nil, plan.Scripts), plan.Scripts)
	}
}

// upgrade raises the machine version as a leader does, and follows the advice of a refusal.
func (w *pcallWorld) upgrade(to int) {
	cmd := command.AppendUpgrade(nil, to)
	if refusal := w.decode(w.m.DryRun(cmd, 1, nil)).Message; refusal != "" {
		w.story = append(w.story, refusal)
		w.seen["blocked upgrade"]++
		var scripts []command.Script
		for name := range strings.FieldsSeq(refusal[strings.LastIndexByte(refusal, ':')+1:]) {
			s, _ := Deployed(w.deployed(), name)
			scripts = append(scripts, s)
		}
		w.deploy("advice", w.withModules(scripts...)...)
		if refusal = w.decode(w.m.DryRun(cmd, 1, nil)).Message; refusal != "" {
			w.failf("the upgrade is still refused: %s", refusal)
		}
	}
	before := w.probe()
	w.story = append(w.story, fmt.Sprint("upgrade to ", to))
	w.apply(cmd)
	if after := w.probe(); w.m.Version() != to || !maps.Equal(before, after) {
		w.failf("the upgrade to %d has led from %v to %v at version %d", to, before, after, w.m.Version())
	}
}

func (w *pcallWorld) step() {
	object := w.oneOf(pcallObjects...)
	script, defined := w.scriptOf(object)
	switch n := w.IntN(9); {
	case n == 0 || !defined:
		w.deploy("edit", w.withModules(w.script(script.Name, object))...)
	case n == 1:
		w.deploy("renewal", w.withModules(script)...)
	case n == 2: // a startup file is deployed without its unchanged modules
		w.deploy("edit", w.script(script.Name, object))
	case n == 3:
		w.deploy("module", w.withModules(w.module(1+w.IntN(3)))...)
	case n == 4:
		renamed := command.Script{Name: fmt.Sprintf("%s%d.lua", object, w.m.Index()), Source: script.Source}
		w.deploy("rename", append(w.withModules(renamed), command.Script{Name: script.Name, Source: "\n"})...)
	case n == 5:
		w.rollBack(w.oneOf("m1.lua", "m2.lua", "m3.lua"))
	default:
		w.rollBack(script.Name)
	}
}

// Random scripts with shared modules are deployed, renamed, rolled back and upgraded. No object's pcall changes unless
// the report names that object, and no upgrade changes one.
func TestNoPcallChangesSilently(t *testing.T) {
	seen := map[string]int{}
	for seed := range effort.EachSeed[int](t, 40, 150, 3000) {
		w := &pcallWorld{Rand: rand.New(rand.NewPCG(uint64(seed), 1)), t: t, m: luafsm.New(luafsm.Options{}), querier: luafsm.NewQuerier(), seen: seen}
		w.story = []string{fmt.Sprint("seed ", seed)}
		w.upgrade(savepointsVersion - 1)
		w.deploy("start", w.module(1), w.module(2), w.module(3), w.script("bank.lua", "bank"), w.script("mail.lua", "mail"))
		for _, phase := range []struct{ steps, next int }{{3, savepointsVersion}, {4, luafsm.MachineVersion}} {
			for range w.IntN(phase.steps) {
				w.step()
			}
			w.upgrade(phase.next)
		}
		for range 8 {
			w.step()
		}
	}
	if effort.SeedsChosen() {
		return
	}
	for _, event := range []string{"edit to undone", "renewal to undone", "rename to undone", "module to undone", "rollback to kept", "blocked upgrade"} {
		if seen[event] == 0 {
			t.Errorf("no seed had the event %q: %v", event, seen)
		}
	}
}

// At machine version 15, a module has rules of its own. A pcall that moves from there into its script changes its meaning.
func TestPcallThatMovesIntoAnOldScriptIsARisk(t *testing.T) {
	w := &pcallWorld{t: t, m: luafsm.New(luafsm.Options{}), querier: luafsm.NewQuerier(), seen: map[string]int{}}
	mail := func(try string) command.Script {
		return command.Script{Name: "mail.lua", Source: `local O = object "mail"
local try = ` + try + `
function O.replicated:probe()
  self.seen = "undone"
  try(function() self.seen = "kept" error("no") end)
  return self.seen
end`}
	}
	const module = `return function(f) return pcall(f) end`
	w.upgrade(savepointsVersion - 1)
	w.deploy("start", mail("pcall"))
	w.deploy("edit", mail(`require "m"`), command.Script{Name: "m.lua", Source: module})
	w.upgrade(savepointsVersion)
	w.deploy("module", command.Script{Name: "m.lua", Source: module + " -- edited"})
	w.rollBack("mail.lua")
	if w.seen["rollback to kept"] != 1 {
		w.failf("the rollback has not changed the pcall: %v", w.seen)
	}
}
