package importexport

import (
	"fmt"
	"strings"
	"testing"
)

// The error about a column without a heading names --rename, and advises no other header, which would lose a row.
func TestRenameNamesAColumnWithoutAHeading(t *testing.T) {
	const rows = `[{"a":"r","b":"s","c":"t"}] [{"a":"u","b":"v","c":"w"}] [{"a":"x","b":"y","c":"z"}]`
	for header, position := range map[string]int{"a,b,": 3, "a,b": 3, "a,,c": 2, ",b,c": 1} {
		file := header + "\nr,s,t\nu,v,w\nx,y,z\n"
		refusal := readExactly(strings.NewReader(file), Options{})
		if flag := fmt.Sprintf("--rename %d=NAME", position); !strings.Contains(refusal, flag) || strings.Contains(refusal, "then add") {
			t.Errorf("%q: got %s, want an error that names only %s", header, refusal, flag)
		}
		o := Options{Renames: map[int]string{position: "abc"[position-1 : position]}}
		checkRows(t, []rowsCase{{file, o, rows}, {file + header + "\n", o, rows}})
	}
}

func TestRenamedColumnIsLikeAnyOther(t *testing.T) {
	first := Options{Renames: map[int]string{1: "id"}}
	if got := followAdvice(t, ",a\n0,x\n7,y\n", first, "--type 'id=number'"); got != `[{"id":0,"a":"x"}] [{"id":7,"a":"y"}]` {
		t.Errorf("got %s, want the row numbers as ids", got)
	}
	checkRows(t, []rowsCase{
		{"a,b\nx,y,z\nv,w\nx,y,z\n", Options{Renames: map[int]string{3: "c"}}, "! line 3: too few cells"},
		{"a,b\nx,y,z,w\n", Options{Renames: map[int]string{4: "d"}}, `! line 2: cell 3, "z", has no name`},
		{"a,b\nx,y\n", Options{Renames: map[int]string{1 << 30: "c"}}, "! --rename: neither"},
	})
}

// A header with only its first heading looks like a title.
func TestHeaderWithOneHeading(t *testing.T) {
	const file = "payee,\nAnn,5\nBob,7\n"
	if got := readExactly(strings.NewReader(file), Options{}); !strings.Contains(got, "pass --header-line 1 and name its other columns with --rename") {
		t.Errorf("got %s, want advice for line 1", got)
	}
	checkRows(t, []rowsCase{{file, Options{HeaderLine: 1, Renames: map[int]string{2: "n"}}, `[{"payee":"Ann","n":"5"}] [{"payee":"Bob","n":"7"}]`}})
}
