package diag

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the list of codes in the manual")

// Released clients derive exit codes from how a line begins, so the forms are fixed. Parsing a
// line gives back its diagnostic.
func TestLines(t *testing.T) {
	for line, d := range map[string]Diagnostic{
		"a.lua:3:7: warning: odd [bad-annotation]":                                 New(BadAnnotation, "odd").At("a.lua", 3, 7),
		"warning: a.lua:3:7: odd [strict-lost]":                                    New(StrictLost, "odd").At("a.lua", 3, 7),
		"warning: odd [broken-timer]":                                              New(BrokenTimer, "odd"),
		"warning: this deploy leaves a broken call: a.lua:3:7: gone [broken-call]": New(BrokenCall, "gone").At("a.lua", 3, 7),
		"warning: of a later release [not-invented]":                               {Code: "not-invented", Level: Risk, Text: "of a later release"},
		"warning: of release 0.4, about t[key]":                                    {Level: Risk, Text: "of release 0.4, about t[key]"},
		"a.lua:1:1: warning: of release 0.4":                                       {Level: Warning, File: "a.lua", Line: 1, Col: 1, Text: "of release 0.4"},
	} {
		if got := d.String(); got != line {
			t.Errorf("printed %q, want %q", got, line)
		}
		if got, ok := Parse(line); !ok || got != d {
			t.Errorf("parsed %q as %+v, %v", line, got, ok)
		}
	}
	if d, _ := Parse("warning: this deploy leaves a broken call: a.lua:3:7: of release 0.3"); d.Code != BrokenCall {
		t.Errorf("an older release's broken call has the code %q", d.Code)
	}
	for _, line := range []string{"a: new, version 1 (a.lua)", `  kv.k: "a.lua:1:1: warning: text"`, "a.lua:1:1: no label"} {
		if d, ok := Parse(line); ok {
			t.Errorf("parsed %q as %+v", line, d)
		}
	}
}

// Only a risk is printed differently from its line in a report.
func TestDisplayLine(t *testing.T) {
	for line, want := range map[string]string{
		"warning: a.lua:3:7: odd [strict-lost]":    "risk: a.lua:3:7: odd [strict-lost]",
		"warning: of release 0.4":                  "risk: of release 0.4",
		"a.lua:3:7: warning: odd [unknown-escape]": "a.lua:3:7: warning: odd [unknown-escape]",
		"a: new, version 1 (a.lua)":                "a: new, version 1 (a.lua)",
	} {
		if got := DisplayLine(line); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestComments(t *testing.T) {
	for _, c := range []struct {
		source   string
		line     int
		silenced bool
	}{
		{"x()\ny() -- syncsh: ignore no-migrate", 2, true},
		{"x()\ny() -- syncsh: ignore no-migrate", 1, false},
		{"x()\r\ny() --syncsh: ignore broken-call, no-migrate (on purpose)\r\n", 2, true},
		{"x()\ny() -- syncsh: ignore broken-call -- not no-migrate", 2, false},
		{"x()\ny() -- syncsh: ignore", 2, true},
		{"x()\n---@param n int -- syncsh: ignore no-migrate", 2, true},
		{"\ufeff-- syncsh: ignore no-migrate\n\n\ny()", 4, true},
		{"#!/usr/bin/env syncsh\n-- syncsh: ignore no-migrate\n\ny()", 4, true},
		{"x() -- syncsh: ignore no-migrate\ny()", 2, false},
		{"x()\n-- syncsh: ignore no-migrate\ny()", 3, false},
		{"x()\ny('-- syncsh: ignore')", 2, false},
		{"x[[\n-- syncsh: ignore\n]]", 2, false},
	} {
		var all Collector
		all.Honour("a.lua", c.source)
		all.Add(New(NoMigrate, "text").At("a.lua", c.line, 1), New(NoMigrate, "text").At("b.lua", c.line, 1), New(InvalidScript, "text").At("a.lua", c.line, 1))
		if want := map[bool]int{true: 2, false: 3}[c.silenced]; len(all.List()) != want {
			t.Errorf("%q, line %d: kept %v", c.source, c.line, all.List())
		}
	}
}

func TestUnknownCodes(t *testing.T) {
	all := Collector{Policy: Policy{Ignore: []Code{NoMigrate, "no-migrat", InvalidScript, RejectedDeploy}}}
	all.Honour("a.lua", "x()\n y() -- syncsh: ignore broken-call broken-cal invalid-script")
	all.AddUnknownCodes("a.lua")
	all.Add(all.Policy.Unknown()...)
	want := []string{
		`a.lua:2:6: there is no diagnostic "broken-cal" to ignore [unknown-code]`,
		`there is no diagnostic "no-migrat" to ignore [unknown-code]`,
		`invalid-script can be ignored only by a comment in the script [unknown-code]`,
		`rejected-deploy is an error, which can't be ignored [unknown-code]`,
	}
	if got := Messages(all.List()); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		policy Policy
		code   Code
		fails  bool
	}{
		{Policy{}, BadAnnotation, false},
		{Policy{Strict: true}, BadAnnotation, true},
		{Policy{Strict: true, Ignore: []Code{BadAnnotation}}, BadAnnotation, false},
		{Policy{}, BrokenCall, true},
		{Policy{Ignore: []Code{BrokenCall}}, BrokenCall, false},
		{Policy{Ignore: []Code{InvalidScript}}, InvalidScript, true},
	} {
		if got := c.policy.Fails([]Diagnostic{New(c.code, "text")}); got != c.fails {
			t.Errorf("%+v, %s: fails is %v", c.policy, c.code, got)
		}
	}
}

// A flood of one code is cut short, and doesn't displace another code.
func TestLimit(t *testing.T) {
	var all Collector
	for line := range 10 * perCodeMax {
		all.Add(New(UnknownEscape, "text").At("a.lua", 1+line/2, 1))
	}
	all.Add(New(BrokenCall, "text"))
	list := all.List()
	if len(list) != perCodeMax+2 || list[perCodeMax].Line != perCodeMax+1 || !strings.Contains(list[perCodeMax].Text, "more") || !all.Fails() {
		t.Errorf("kept %d, ending in %v", len(list), list[len(list)-2:])
	}
}

// The manual's page ends with the table of codes, each of which Parse can read back.
func TestPageIsFresh(t *testing.T) {
	const page, header = "../../docs/reference/DIAGNOSTICS.md", "| code | level | meaning |\n|---|---|---|\n"
	table, seen := header, map[Code]bool{}
	for _, e := range Table {
		if !codeSuffix.MatchString(" ["+string(e.Code)+"]") || seen[e.Code] {
			t.Errorf("the code %q is malformed or defined twice", e.Code)
		}
		seen[e.Code] = true
		table += fmt.Sprintf("| `%s` | %s | %s |\n", e.Code, e.Level, e.Meaning)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	prose, _, _ := strings.Cut(string(text), header)
	if *update {
		if err := os.WriteFile(page, []byte(prose+table), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != prose+table {
		t.Errorf("%s is out of date; run make docs", page)
	}
}
