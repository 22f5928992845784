package shell

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/tty"
)

func TestTableFitsTheTerminal(t *testing.T) {
	s, _, input := inventorySession(t, false, &Pretty{Width: func() int { return 34 }})
	for src, want := range map[string]string{
		`{}`: "(0 rows)",
		`{ann = {n = 7, tags = {1}}, bob = {n = 120}, cy = true}`:  "KEY  VALUE    n  tags\nann           7  {1}\nbob         120\ncy   true\n(3 rows)",
		`{{["\27"] = "a\n\27[2J"}}`:                                `KEY  "\027"` + "\n" + `  1  "a\n\027[2J"` + "\n(1 row)",
		`{{a = ("日"):rep(30), b = 1234567890123, c = "left out"}}`: "KEY  a                          b\n  1  日日日日日...  1234567890123\n(1 row, 3 of 4 columns; .page shows more)",
	} {
		if err := s.Table(t.Context(), "input", 1, src); err != nil {
			t.Fatal(err)
		}
		if got := input(""); got != want {
			t.Errorf("%s:\ngot\n%s\nwant\n%s", src, got, want)
		}
	}
	for _, src := range []string{"", "{", "x = 1", "5", "inv", "inv.none"} {
		if err := s.Table(t.Context(), "input", 1, src); err == nil || !strings.HasPrefix(err.Error(), ".table requires") {
			t.Errorf("%q: got the error %v, want one about .table", src, err)
		}
	}
}

func TestTableKeepsKeysAndChosenColumns(t *testing.T) {
	s, _, input := inventorySession(t, false, &Pretty{Width: func() int { return 24 }})
	input(`r = {{a = 1, b = 2, ["c d"] = 3, 4}}`)
	const key = "parcel-00000000000000000001"
	for _, c := range []struct{ src, want string }{
		{`{parcel0000000001 = {a = "waits", b = "x"}}`, "KEY               a\nparcel0000000001  waits\n(1 row, 2 of 3 columns; .page shows more)"},
		{`{["` + key + `"] = {a = 1}} a`, "KEY                          a\n" + key + "  1\n(1 row)"},
		{`r b a`, "KEY  b  a\n  1  2  1\n(1 row)"},
		{`nil or r b, absent -- why`, "KEY  b  absent\n  1  2\n(1 row)"},
		{`r KEY "c d" 1`, "KEY  c d  1\n  1    3  4\n(1 row)"},
	} {
		err := s.Table(t.Context(), "input", 1, c.src)
		if got := input(""); err != nil || got != c.want {
			t.Errorf("%s: got the error %v and\n%s\nwant\n%s", c.src, err, got, c.want)
		}
	}
	if all, err := s.Results(t.Context()); err != nil || !strings.HasPrefix(all, "KEY  c d  1\n") {
		t.Errorf(".all: got %q and the error %v, want the chosen columns", all, err)
	}
	s.JSON.Store(true)
	err := s.Table(t.Context(), "input", 1, "r b")
	if got := input(""); err != nil || got != `[{"b":2}]` {
		t.Errorf("JSON: got %s and the error %v, want only the field b", got, err)
	}
}

func TestTableReadsWhatItShows(t *testing.T) {
	s, cluster, input := inventorySession(t, false, &Pretty{Width: func() int { return 60 }})
	cluster.responseBytes.Store(0)
	if err := s.Table(t.Context(), "input", 1, "inv.rows"); err != nil {
		t.Fatal(err)
	}
	if got := cluster.responseBytes.Load(); got > tableRowsMax*1100 {
		t.Errorf("read %d bytes for %d rows of 1 kB", got, tableRowsMax)
	}
	lines := strings.Split(input(""), "\n")
	if len(lines) != tableRowsMax+2 || tty.Width(lines[tableRowsMax]) != 60 || !strings.HasPrefix(lines[tableRowsMax+1], "(50 of 3000 rows") {
		t.Errorf("got\n%s\nwant a heading, 50 rows of 60 columns and their count", strings.Join(lines, "\n"))
	}
	if all, err := s.Results(t.Context()); err != nil || !strings.HasSuffix(all, "xxx  w3000\n(3000 rows)\n") {
		t.Errorf(".all: got %d bytes and the error %v, want all rows in full", len(all), err)
	}
}
