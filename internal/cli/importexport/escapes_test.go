package importexport

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

// Whatever its text, a file of INTO OUTFILE ... ENCLOSED BY '"' imports exactly with its quoting.
// Without that, it imports exactly too, or a message names a flag.
func TestEnclosedCellsWithEscapes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{`\`, `"`, ",", "\t", "\n", "\r", "\x00", "N", "n", "é"}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", "\\\n", "\x00", `\0`)
	for range 500 {
		text := "x"
		for range random.IntN(5) {
			text += pieces[random.IntN(len(pieces))]
		}
		delimiter := []string{",", "\t"}[random.IntN(2)]
		file := `"a"` + delimiter + `"b"` + "\n" + `"` + escape.Replace(text) + `"` + delimiter + `""` + "\n"
		row, _ := json.Marshal([]any{map[string]string{"a": text, "b": ""}}) // strings always encode
		want := decodeRows(string(row))

		var warnings string
		o := Options{Quoting: QuotingCSVBackslash, Warn: func(d diag.Diagnostic) { warnings += d.Text }}
		if got := readRows(strings.NewReader(file), o); !reflect.DeepEqual(decodeRows(got), want) || warnings != "" {
			t.Fatalf("%q: got %s with the warnings %q, want %s", file, got, warnings, row)
		}
		o.Quoting = ""
		got := readRows(strings.NewReader(file), o)
		if !reflect.DeepEqual(decodeRows(got), want) && !strings.Contains(got+warnings, "--quoting csv-backslash") {
			t.Fatalf("%q without a flag: got %s with the warnings %q, want %s or advice", file, got, warnings, row)
		}
	}
}

func TestAdviceOnEscapes(t *testing.T) {
	checkNotes(t, Options{}, map[string]string{
		"id,path\n1,C:\\\\docs\n":           `line 2: the backslashes in C:\\docs`,
		"id\tsize\n\"1\"\t\"5\\\" nail\"\n": `line 2: the backslashes in "5\" nail"`, // the header was added by hand
		"id,path\n1,\"C:\\new\"\n":          "",
		"id,path\n1,\\\\host\\share\n":      "",
		"id,path\n1,C:\\\n":                 "",
	})
	checkRows(t, []rowsCase{
		{"\"a\",\"b\"\n\"1\",\"2\"\n", Options{Quoting: QuotingBackslash}, "! the header in line 1 is in quotes, which --quoting backslash takes as text; pass --quoting csv-backslash"},
		{"a,b\n\"1\",\"2\"\n", Options{Quoting: QuotingBackslash}, `[{"a":"\"1\"","b":"\"2\""}]`},
		{"a,b\nx\\\ny,2\n", Options{}, "! line 2: too few cells: found 1, expected 2 as in the header in line 1; if backslashes protect"},
		{"a,b\n\"x\\\ny\",1\n\"z\\\",2\n", Options{Quoting: QuotingCSVBackslash}, `! line 4: extraneous or missing "`},
	})
}
