package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/internal/printer"
	"github.com/syncsh/syncsh/luafsm/state"
)

func TestToolsSpellValuesAlike(t *testing.T) {
	const value = `{1700000000123456, -math.huge, ["end"] = "é\255\027"}`
	r := newTraceRig(t, "return "+value)
	r.expect("trace", notesOf(r.traceQuery(t, usualTrace, explainRun)), "returns "+value)
	r.expect("print", r.printsOf("t.v = " + value + " print(t.v)")[0], value)
	r.expect("preview", printer.Brief(nil, r.m.roots.named("t").table.GetString(nil, "v"), printer.BriefDepth), value)
}

// However a value is built, a trace leaves enough of it out to show the next one.
func TestTracedValuesAreBounded(t *testing.T) {
	for _, build := range []string{
		`v = ("é"):rep(1e5)`,
		`v.me = v`,
		`for i = 1, 500 do v[i] = i end`,
		`for i = 1, 60 do v = {v, v, v} end`,
		`for i = 1, 60 do v = {[v] = v} end`,
		`for i = 1, 9 do v[("k"):rep(1e4) .. i] = ("v"):rep(1e4) end`,
	} {
		r := newTraceRig(t, "local v = {} "+build+" type((function() return v, 'next' end)())")
		_, got, _ := strings.Cut(notesOf(r.traceQuery(t, usualTrace, explainRun)), "returns ")
		if len(got) > 2*tracedValueMax || !strings.Contains(got, "...") || !strings.HasSuffix(got, `"next"`) {
			t.Errorf("%s: got %s, want a short text that marks the cut", build, got)
		}
	}
}

// A step that returns a stored table as its reason is charged for reaching it, whether or not a warning is printed.
func TestChargeOfAReason(t *testing.T) {
	reached := func(reason string, print func(_, _ string)) int {
		r := newRowsRig(t, MachineVersion)
		r.deployScripts(stepwiseScript("t", 1, ""))
		r.deployScripts(stepwiseScript("t", 2, "local rows = data.rows return nil, "+reason))
		r.fillRows()
		r.m.prog.x.print = print
		r.mustApply(command.AppendTick(nil))
		return r.m.prog.x.reached
	}
	plain := reached("'text'", nil)
	for _, print := range []func(_, _ string){nil, func(_, _ string) {}} {
		if got, want := reached("rows", print)-plain, 4*state.ReachBytes; got != want {
			t.Errorf("printed: %v; got a charge of %d bytes, want %d", print != nil, got, want)
		}
	}
}
