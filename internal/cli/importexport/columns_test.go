package importexport

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

// Columns that don't look like text stop the import before its first row. The error ends with the flags to add.
func TestUndeclaredColumnsStopTheImport(t *testing.T) {
	long := "a,b\n" + strings.Repeat("some text,\n", sampleBytes/10)
	for file, flags := range map[string]string{
		"a,n\nx,9.00\ny,120\n":              "--type 'n=number'",
		"a,n\nx,1\ny,NA\nz,NA\n":            "--type 'n=number' --null NA",
		"a,n\nx,\"2,250,000\"\n":            "--type 'n=number' --decimal .",
		"a;n\nx;1.234,50\n":                 "--type 'n=number' --decimal ,",
		"a;n\nx;1.234\n":                    "as '.' or ','; then add: --type 'n=number'",
		"ok,tags\nTRUE,[]\nfalse,\"[1,2]\"": "--type 'ok=boolean,tags=json'",
		long:                                "--type 'b=string'",
	} {
		if got := readExactly(strings.NewReader(file), Options{}); !strings.HasPrefix(got, "! nothing was imported") || !strings.HasSuffix(got, flags) {
			t.Errorf("%.40q:\n got %.400s\nwant an error that ends with %s", file, got, flags)
		}
	}
}

func TestTextAndDeclaredColumnsNeedNoFlags(t *testing.T) {
	for _, c := range []rowsCase{
		{file: "zip,phone,id,day,empty\n01067,+49 301 234 567,12345678901234567,2026-01-05,\n24937,+4930123456,1,2026-01-06,\n"},
		{file: "title\n1984\nEmma\n"},
		{file: "id,n\n1,2\n", o: withParams("id string", "row {n: integer}")},
		{file: "a,n\n1,2\n", o: withParams("row table<string, string>")},
		{file: "a,n\nx,2\n", o: Options{Omit: []string{"n"}}},
	} {
		if got := readExactly(strings.NewReader(c.file), c.o); strings.Contains(got, "! ") {
			t.Errorf("%q: %s", c.file, got)
		}
	}
}

func TestLateLeadingZeroStopsTheImport(t *testing.T) {
	file := "zip\n" + strings.Repeat("24937\n", sampleBytes/5) + "01067\n"
	for typ, want := range map[string]string{typeNumber: "has a leading zero", typeInteger: `[{"zip":1067}]`, typeString: `[{"zip":"01067"}]`} {
		if got := readExactly(strings.NewReader(file), Options{Types: map[string]string{"zip": typ}}); !strings.Contains(got, want) {
			t.Errorf("%s: got ...%s, want %s", typ, got[len(got)-100:], want)
		}
	}
}

func TestThousandsSeparators(t *testing.T) {
	const refused = "! line 2"
	const unclear = "! nothing was imported"
	for _, c := range []struct{ cell, decimal, want string }{
		{"1 200 000", "", "1200000"},
		{"1\u202f200,5", "", "1200.5"},
		{"-1'200.5", "", "-1200.5"},
		{"1,824", ".", "1824"},
		{"1,824", ",", "1.824"},
		{"12,34,567", ".", "1234567"},
		{"1.234,50", ",", "1234.5"},
		{"1,824", "", unclear},
		{"1.234,50", "", unclear},
		{"0,750", ".", refused},
		{"12.50", ",", refused},
		{"12 34", ",", refused},
		{"1 200,000", ".", refused},
		{"1.234.567", ".", refused},
		{"9 007 199 254 740 993", "", refused},
	} {
		if c.want != refused && c.want != unclear {
			c.want = `[{"a":"x","n":` + c.want + "}]"
		}
		checkRows(t, []rowsCase{{"a;n\nx;" + c.cell, Options{Types: map[string]string{"n": typeNumber}, Decimal: c.decimal}, c.want}})
	}
}

func TestArraysAndTimesOfPostgreSQL(t *testing.T) {
	texts := withParams("row {v: string[]?}")
	times := Options{Types: map[string]string{"v": typeTime}}
	checkRows(t, []rowsCase{
		{"v\n{}\n" + `"{a,""b \""c"",""NULL"",""""}"`, texts, `[{"v":[]}] [{"v":["a","b \"c","NULL",""]}]`},
		{"v\n" + `"{{1,2.5},{3,4}}"`, withParams("row {v: number[][]}"), `[{"v":[[1,2.5],[3,4]]}]`},
		{"v\n{NULL}", texts, `! line 2: column "v": "{NULL}" has NULL`},
		{"v\n{a}b", texts, `! line 2: column "v": "{a}b" is not a list`},
		{"v\n{a", texts, `! line 2: column "v": "{a" is not a list`},
		{"v\n{1}", withParams("row {v: any[]}"), `! line 2: column "v": "{1}" is not JSON`},
		{"v\n2026-01-05 09:30:00.25+01\n2026-01-05", times, `[{"v":1767601800.25}] [{"v":1767571200}]`},
		{"v\n2026-01-05 09:30:00", times, `! nothing was imported, because "2026-01-05 09:30:00" has no offset`},
		{"v\n1\n2026-01-05", withParams("row {v: number}"), `[{"v":1}] ! line 3: column "v": "2026-01-05" is not a number; to store it as Unix seconds, pass --type 'v=time'`},
	})
}

func TestOmittedColumns(t *testing.T) {
	lenient := withParams("id string", "row {a: string}")
	strict := lenient
	strict.Strict = true
	required := lenient
	required.Omit = []string{"a"}
	omitted := Options{Key: "id", Omit: []string{"id", "b"}}
	checkRows(t, []rowsCase{
		{"id,a\nk,x\n", strict, `["k",{"a":"x"}]`},
		{`{"id":"k","a":"x"}`, strict, `["k",{"a":"x"}]`},
		{"id,a\nk,x\n", lenient, `["k",{"id":"k","a":"x"}]`},
		{"id,a,b\nk,x,y\n", omitted, `["k",{"a":"x"}]`},
		{`{"id":"k","a":"x","b":1}`, omitted, `["k",{"a":"x"}]`},
		{"id,a\nk,x\n", omitted, `! no column "b" for --omit`},
		{"id,a\nk,x\n", required, `! --omit leaves out column "a"`},
		{`{"a":1}`, Options{Types: map[string]string{allOthers: typeString}}, "! --type '*' applies only to CSV"},
	})
}

// A repeated key stops the import, even if it was resumed below the first row with that key.
func TestRepeatedKeyStopsTheImport(t *testing.T) {
	checkRows(t, []rowsCase{
		{"a\nx\nx\n", Options{Key: "a"}, `["x",{"a":"x"}] ! line 3: the row has the same key as line 2`},
		{"a\nx\nx\n", Options{Key: "a", From: 3}, "! line 3: the row has the same key as line 2"},
		{"a\nx\nx\n", Options{Key: "a", From: 3, Ignore: []diag.Code{diag.RepeatedKey}}, `["x",{"a":"x"}]`},
		{`{"a":1}` + "\n" + `{"a":1}`, Options{Key: "a", From: 2}, "! line 2: the row has the same key as line 1"},
		{`[{"a":1},{"a":1}]`, Options{Key: "a", From: 2}, "! row 2: the row has the same key as row 1"},
	})
}

func TestRememberedKeysAreBounded(t *testing.T) {
	const file = "a\nx\ny\n"
	checkRows(t, []rowsCase{
		{file, Options{Key: "a", keysMax: 1}, `["x",{"a":"x"}] ! line 3: only 1 keys can be checked for repetitions; pass --ignore repeated-key`},
		{file, Options{Key: "a", keysMax: 1, From: 3, Ignore: []diag.Code{diag.RepeatedKey}}, `["y",{"a":"y"}]`},
	})
}
