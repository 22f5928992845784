package luafsm

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/command"
)

// printsOf runs a chunk, and returns what it prints.
func (r *rig) printsOf(source string) (prints []string) {
	r.m.prog.x.print = func(_, text string) { prints = append(prints, text) }
	r.mustApply(command.AppendExec(nil, source, args()))
	return prints
}

func TestPrintShowsTables(t *testing.T) {
	r := newRig(t)
	for source, want := range map[string]string{
		`print("a", {1, "b\n", [5] = true, k = {}, ["end"] = print}, tostring({}))`: "a\t" + `{1, "b\n", [5] = true, ["end"] = function, k = {}}` + "\ttable",
		`local t = {} t.me = t t[{1}] = 2 print(t)`:                                 `{me = {...}, [{1}] = 2}`,
		`print(setmetatable({1}, {__tostring = function() return "own" end}))`:      `own`,
		`print({setmetatable({1}, {__tostring = error, __index = error})})`:         `{{1}}`,
	} {
		r.expect(source, r.printsOf(source)[0], want)
	}
}

func TestPrintedTablesAreBounded(t *testing.T) {
	r := newRig(t)
	for _, build := range []string{`local t = {("é"):rep(1e5)}`, `local t = {} for i = 1, 60 do t = {t, t, t} end`} {
		prints := r.printsOf(build + ` for i = 1, 100 do print(t) end`)
		if first := prints[0]; len(first) > printBytesMax || !strings.HasSuffix(first, "...") || !utf8.ValidString(first) {
			t.Errorf("%s: got %d bytes, want at most %d, cut between characters and marked", build, len(first), printBytesMax)
		}
		r.expect("beyond the call's limit", prints[99], "{...}")
	}
}

// Reaching a packed table is charged for, but printing it must not be.
func TestPrintOfPackedTablesIsNotCharged(t *testing.T) {
	r := newRowsRig(t, MachineVersion)
	r.mustDeploy("look.lua", `local L = object "look"
function L.replicated:at(field) data.rows.acct1.cents = 5001 print(data[field]) end
function L.query:rows() print(data.rows) end`)
	r.fillRows()
	r.expect("packed", fmt.Sprint(r.isPacked()), "true")
	rows := r.explain("look", "at", "rows")
	empty := r.explain("look", "at", "list")
	r.expect("the charges of a dry run", fmt.Sprint(rows.Steps, rows.Bytes), fmt.Sprint(empty.Steps, empty.Bytes))
	applied := r.printsOf(`look:at("rows") for i = 1, 9 do print(data.rows) end`)
	if reached := r.m.prog.x.reached; reached > 2000 {
		t.Errorf("the call was charged %d bytes for reaching tables, but it has read only one row", reached)
	}
	for _, got := range []string{rows.Prints[0], applied[0], r.explain("look", "rows").Prints[0]} {
		if !strings.HasPrefix(got, `{acct1 = {cents = 5001, currency = "EUR"`) || !strings.Contains(got, "acct10 = {cents = 5000") {
			t.Errorf("got %.200s, want the rows after the write", got)
		}
	}
}

// A muted print formats nothing, at the same charge. Previews still show it.
func TestMutedPrint(t *testing.T) {
	muted, printed := true, 0
	r := &rig{t: t, m: NewCurrent(Options{Print: func(_, _ string) { printed++ }, Muted: func() bool { return muted }})}
	r.mustDeploy("t.lua", `local T = object "t" function T.query:show() print({1}) end`)
	show := command.AppendExec(nil, `t:show()`, args())
	_, quiet := r.applyCharged(show)
	if printed > 0 || r.m.prog.x.printedTables > 0 {
		t.Errorf("%d lines were printed, and %d bytes formatted", printed, r.m.prog.x.printedTables)
	}
	v := r.m.Publish()
	defer v.Release()
	q := &Querier{Muted: r.m.opts.Muted}
	r.expect("a preview", fmt.Sprint(explanationOf(t, q.Query(v, command.AppendExplain(nil, "t", "show", args()), nil)).Prints), "[{1}]")
	muted = false
	if _, loud := r.applyCharged(show); loud != quiet || printed != 1 {
		t.Errorf("%d lines were printed for %v, want 1 for %v", printed, loud, quiet)
	}
}
