//go:build unix

package manual

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
)

func TestPySyncObjPage(t *testing.T) {
	t.Parallel()
	if steps, _ := pagetest.RunDocument(t, "docs/PYSYNCOBJ.md"); !t.Failed() && steps < 2 {
		t.Errorf("%d steps: are the blocks not recognised?", steps)
	}
}

// TestExamples runs the commands in each example's README, and checks that their output is what the
// README shows.
func TestExamples(t *testing.T) {
	pages, err := filepath.Glob("../../../../examples/*/README.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	for _, p := range pages {
		name := filepath.Base(filepath.Dir(p))
		t.Run(name, func(t *testing.T) {
			if !strings.Contains(nodetest.MustReadFile(t, p), "tsc") { // a sample must omit no type check
				effort.Rotate(t, 2)
			}
			if name == "move" {
				requireJQ(t)
			}
			t.Parallel()
			if steps, _ := pagetest.RunDocument(t, "examples/"+name+"/README.md"); !t.Failed() && steps < 5 {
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
		if pagetest.Matches(k.got, k.want) != k.ok {
			t.Errorf("%q as %q: want %v", k.got, k.want, k.ok)
		}
	}
	var indexes pagetest.LogIndexes
	indexes.Match("repaired at index 11\n", []string{"repaired at index 9"})
	for command, want := range map[string]string{
		"syncsh undo 9 8 --fix 9":     "syncsh undo 11 8 --fix 11",
		"syncsh load --at=9 -n 9":     "syncsh load --at=11 -n 9",
		"syncsh load --at $((9 - 9))": "syncsh load --at $((11 - 9))",
		"syncsh call credit spend 9":  "syncsh call credit spend 9",
	} {
		if got := indexes.Translate(command); got != want {
			t.Errorf("%s is run as %s, want %s", command, got, want)
		}
	}
	if hidden := pagetest.ParsePage("<!--\n```console\n$ one\n```\n-->\n"); len(hidden) != 2 || hidden[1].Command != "one" {
		t.Errorf("a block inside a comment is parsed as %+v", hidden)
	}
	steps := pagetest.ParsePage("text\n```console\n$ one\nout\n$ two\n> typed\n> more\nout\n```\n$ no\n```console ann\n> a\nb\n> c\n```\n```lua\n-- x.lua\n> z\n```\n")
	want := []pagetest.Step{
		{Kind: "console", Line: 2},
		{Kind: "console", Line: 3, Command: "one", Want: []string{"out"}},
		{Kind: "console", Line: 5, Command: "two", Input: []string{"typed", "more"}, Want: []string{"out"}},
		{Kind: "console", Name: "ann", Line: 11, Input: []string{"a"}, Want: []string{"b"}},
		{Kind: "console", Name: "ann", Line: 14, Input: []string{"c"}},
		{Kind: "lua", Line: 16, Want: []string{"-- x.lua", "> z"}},
	}
	same := func(a, b pagetest.Step) bool {
		return a.Kind == b.Kind && a.Name == b.Name && a.Line == b.Line && a.Command == b.Command && slices.Equal(a.Input, b.Input) && slices.Equal(a.Want, b.Want)
	}
	if !slices.EqualFunc(steps, want, same) {
		t.Errorf("got\n%+v\nwant\n%+v", steps, want)
	}
}
