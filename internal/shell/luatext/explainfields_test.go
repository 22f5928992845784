package luatext

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// dryRunOf returns the response to a dry run that changes t from one Lua constant to another.
// PLOT stands for a string that nearly fills a line.
func dryRunOf(t *testing.T, before, after string) command.Result {
	value := func(text string) command.Seen {
		if text == "nil" {
			return command.Seen{}
		}
		encoded, err := ParseValue(strings.ReplaceAll(text, "PLOT", plot))
		if err != nil {
			t.Fatal(err)
		}
		return command.Seen{Value: encoded}
	}
	e := command.Explanation{
		Result:  command.AppendOK(nil, 1, codec.AppendArrayLen(nil, 0)),
		Changes: []command.Changed{{Path: codec.AppendString(codec.AppendArrayLen(nil, 1), "t"), Old: value(before), New: value(after)}},
	}
	return command.Result{Values: command.AppendExplanation(codec.AppendArrayLen(nil, 1), &e)}
}

var plot = `"` + strings.Repeat("x", 195) + `"`

func TestChangesAreShownByField(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{`{age = 12, plot = PLOT, title = "Harbour", z = {n = 1, m = true}}`, `{age = 16, plot = PLOT, z = {n = 2, m = true}, ["\27 a"] = 1}`,
			`t["\027 a"]  nil -> 1|t.age  12 -> 16|t.title  "Harbour" -> nil|t.z.n  1 -> 2`},
		{`{a = {1}}`, `{a = {1}}`, `none`},
		{`{a = 1}`, `{}`, `t.a  1 -> nil`},
		{`nil`, `{a = 1}`, `t  nil -> {a = 1}`},
		{`nil`, `{plot = PLOT, z = 1}`, `t  nil -> (2 fields)|  t.plot  nil -> PLOT|  t.z  nil -> 1`},
		{`{p = PLOT, z = 1}`, `nil`, `t  {p = ` + plot[:195] + `... (10 more bytes) -> nil`},
		{`{{p = PLOT, z = 1}, 5}`, `{{p = PLOT, z = 2}, 5}`, `t[1].z  1 -> 2`},
		{`{tags = {1, 2, 3}}`, `{tags = {2, 3}}`, `t.tags  {1, 2, 3} -> {2, 3}`},
		{`{1, 2, {p = PLOT, z = 1}}`, `{2, {p = PLOT, z = 2}}`, `t  3 items -> 2 items: 1 removed, 1 changed|  removed [1]  1|  t[3].z  1 -> 2`},
		{`{1}`, `{{p = PLOT, z = 2}, 1}`, `t  1 item -> 2 items: 1 inserted|  inserted [1]  (2 fields)|  t[1].p  nil -> PLOT|  t[1].z  nil -> 2`},
	} {
		x, err := DecodeExplanation(dryRunOf(t, c.before, c.after))
		if err != nil {
			t.Fatal(err)
		}
		got := strings.ReplaceAll(strings.Join(x.sections[2].lines, "|"), plot, "PLOT")
		if got != c.want || len(x.Changes) != 1 {
			t.Errorf("%s -> %s: got %d entries for JSON and\n%s\nwant 1 and\n%s", c.before, c.after, len(x.Changes), got, c.want)
		}
	}
}

func TestPreviewCountsTheFieldsThatItOmits(t *testing.T) {
	var fields string
	for i := range fieldsMax + 7 {
		fields += fmt.Sprintf("f%03d = 1, ", i)
	}
	r := dryRunOf(t, "{same = 1}", "{"+fields+"same = 1}")
	p, err := DryRunPreview(r)
	if err != nil || len(p.Fields) != fieldsMax || p.Remaining != 7 || strings.Contains(p.Text, "f000") {
		t.Fatalf("got %d fields, %d remaining, the text %q and the error %v; want %d and 7", len(p.Fields), p.Remaining, p.Text, err, fieldsMax)
	}
	if f := p.Fields[0]; f.Path != "t.f000" || f.Old != "nil" || f.New != "1" {
		t.Errorf("the first field is %+v", f)
	}
	x, _ := DecodeExplanation(r)
	if got := x.Text(); !strings.Contains(got, "and 7 more in t\n") {
		t.Errorf("the text doesn't count the rest:\n%s", got)
	}
	if got := x.Summary(); !strings.Contains(got, "and 104 more\nin all   t: 107 added\n") {
		t.Errorf("the summary doesn't count the rest:\n%s", got)
	}
}
