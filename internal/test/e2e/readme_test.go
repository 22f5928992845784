//go:build unix

package e2e

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestPySyncObjPage(t *testing.T) {
	t.Parallel()
	if steps, _ := runDocument(t, "docs/PYSYNCOBJ.md"); !t.Failed() && steps < 2 {
		t.Errorf("%d steps: are the blocks not recognised?", steps)
	}
}

// TestExamples runs the commands in each example's README, and checks that their output is what the
// README shows.
func TestExamples(t *testing.T) {
	pages, err := filepath.Glob("../../../examples/*/README.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	for _, p := range pages {
		name := filepath.Base(filepath.Dir(p))
		t.Run(name, func(t *testing.T) {
			if name == "move" {
				requireJQ(t)
			}
			t.Parallel()
			if steps, _ := runDocument(t, "examples/"+name+"/README.md"); !t.Failed() && steps < 5 {
				t.Errorf("%d steps: are the blocks not recognised?", steps)
			}
		})
	}
}

// TestDocumentRunner tests the runner that executes the examples in Markdown documents. The runner
// must parse code blocks correctly, and must detect output lines that are wrong, missing or
// unexpected.
func TestDocumentRunner(t *testing.T) {
	for _, k := range []struct {
		got  string
		want []string
		ok   bool
	}{
		{"a\nb\n", []string{"a", "b"}, true},
		{"a\n\"b\"\n", []string{`"a"`, `"b"`}, true},
		{"a 17 b\n", []string{"a ... b"}, true},
		{"", nil, true},
		{"a\nx\nb\n", []string{"a...b"}, false},
		{"a\n", []string{"a", "b"}, false},
		{"a\nb\n", []string{"a"}, false},
		{"a\n", nil, false},
		{"axb\n", []string{"a.b"}, false},
		{"11  2031-01-02T03:04:05.678Z  session 00000009682c48ea  a:b(1)\n", []string{"9   2026-03-02T09:15:04.211Z  session 001075e28b2f2a44  a:b(1)"}, true},
		{"11  2031-01-02T03:04:05.678Z  ann  a:b(2)\n", []string{"9   2026-03-02T09:15:04.211Z  ann  a:b(1)"}, false},
		{"11  2031-01-02T03:04:05.678Z  ben  a:b(1)\n", []string{"9   2026-03-02T09:15:04.211Z  ann  a:b(1)"}, false},
		{"3 calls from index 0 to 14\n", []string{"3 calls from index 0 to 12"}, true},
		{"4 calls from index 0 to 12\n", []string{"3 calls from index 0 to 12"}, false},
		{"17 a.b = 1\n", []string{"9 a.b = 1"}, true},
		{"{\"index\":17,\"result\":1}\n", []string{`{"index":9,"result":1}`}, true},
		{"17\n", []string{"9"}, false},
		{"1\t7\n", []string{"2\t7"}, false},
	} {
		if matches(k.got, k.want) != k.ok {
			t.Errorf("%q as %q: want %v", k.got, k.want, k.ok)
		}
	}
	var indexes logIndexes
	indexes.match("repaired at index 11\n", []string{"repaired at index 9"})
	for command, want := range map[string]string{
		"syncsh undo 9 8 --fix 9":     "syncsh undo 11 8 --fix 11",
		"syncsh load --at=9 -n 9":     "syncsh load --at=11 -n 9",
		"syncsh load --at $((9 - 9))": "syncsh load --at $((11 - 9))",
		"syncsh call credit spend 9":  "syncsh call credit spend 9",
	} {
		if got := indexes.translate(command); got != want {
			t.Errorf("%s is run as %s, want %s", command, got, want)
		}
	}
	if hidden := parsePage("<!--\n```console\n$ one\n```\n-->\n"); len(hidden) != 2 || hidden[1].command != "one" {
		t.Errorf("a block inside a comment is parsed as %+v", hidden)
	}
	steps := parsePage("text\n```console\n$ one\nout\n$ two\n> typed\n> more\nout\n```\n$ no\n```console ann\n> a\nb\n> c\n```\n```lua\n-- x.lua\n> z\n```\n")
	want := []step{
		{kind: "console", line: 2},
		{kind: "console", line: 3, command: "one", want: []string{"out"}},
		{kind: "console", line: 5, command: "two", input: []string{"typed", "more"}, want: []string{"out"}},
		{kind: "console", name: "ann", line: 11, input: []string{"a"}, want: []string{"b"}},
		{kind: "console", name: "ann", line: 14, input: []string{"c"}},
		{kind: "lua", line: 16, want: []string{"-- x.lua", "> z"}},
	}
	same := func(a, b step) bool {
		return a.kind == b.kind && a.name == b.name && a.line == b.line && a.command == b.command && slices.Equal(a.input, b.input) && slices.Equal(a.want, b.want)
	}
	if !slices.EqualFunc(steps, want, same) {
		t.Errorf("got\n%+v\nwant\n%+v", steps, want)
	}
}
