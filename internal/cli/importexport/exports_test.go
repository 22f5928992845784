package importexport

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// readExport reads a file in testdata/exports like readRows. Any warning is appended as an error.
func readExport(t *testing.T, name string, o Options) string {
	content, err := os.ReadFile(filepath.Join("testdata", "exports", name))
	if err != nil {
		t.Fatal(err)
	}
	var warnings string
	o.Warn = func(d diag.Diagnostic) { warnings += " ! " + d.Text }
	rows := readRows(bytes.NewReader(content), o)
	return rows + warnings
}

// decodeRows decodes a result of readRows, so that the order of fields does not matter.
func decodeRows(text string) (rows []any) {
	for d := json.NewDecoder(strings.NewReader(text)); d.More(); {
		var row any
		if err := d.Decode(&row); err != nil {
			return append(rows, text)
		}
		rows = append(rows, row)
	}
	return rows
}

// The files were written by sqlite3 3.40, psql 15, MariaDB 10.11, pandas 1.5, R 4.5 and LibreOffice
// 7.4; see write.sh. Each yields the rows of clean.csv without a warning. One that needs a flag says so.
func TestExportsOfOtherPrograms(t *testing.T) {
	method := command.Method{Params: []string{"id", "row"}, Doc: "@param row {name: string, qty?: integer, price?: number, active: boolean}"}
	options := Options{Key: "id", Params: signature.Of(method).Params}
	want := decodeRows(`["a",{"id":"a","name":"5\" nail","qty":100,"price":0.25,"active":true,"note":"Zoë, Ltd; \"Z\""}]
		["b",{"id":"b","name":"washer","price":1234.5,"active":false,"note":"\"quoted\""}]
		["c",{"id":"c","name":"3\" screw","qty":-7,"active":true,"note":"C:\\new\\table"}]`)
	for name, flags := range map[string]struct{ quoting, null string }{
		"clean.csv": {}, "libreoffice.csv": {}, "libreoffice.tsv": {}, "pandas.csv": {}, "pandas.jsonl": {}, "pandas.tsv": {},
		"psql.csv": {}, "psql.json": {}, "r.json": {}, "sqlite.csv": {}, "sqlite.json": {}, "sqlite.txt": {},
		// In these, only the program that wrote the file tells what a backslash or a word means.
		"mariadb.tsv":          {quoting: QuotingBackslash},
		"mariadb-batch.tsv":    {quoting: QuotingBackslash, null: "NULL"},
		"mariadb-commas.csv":   {quoting: QuotingBackslash},
		"mariadb-enclosed.csv": {quoting: QuotingCSVBackslash},
		"psql.tsv":             {quoting: QuotingBackslash},
		"r.csv":                {null: "NA"},
		"r-semicolons.csv":     {null: "NA"},
		"sqlite.tsv":           {quoting: QuotingNone},
	} {
		o := options
		if flags.null != "" {
			if got := readExport(t, name, o); !strings.Contains(got, "--null "+flags.null) {
				t.Errorf("%s: no advice to pass --null %s in %s", name, flags.null, got)
			}
		}
		o.Null = flags.null
		if flags.quoting != "" {
			if got := readExport(t, name, o); !strings.Contains(got, "--quoting "+flags.quoting) {
				t.Errorf("%s: no advice to pass --quoting %s in %s", name, flags.quoting, got)
			}
		}
		o.Quoting = flags.quoting
		if got := readExport(t, name, o); !reflect.DeepEqual(decodeRows(got), want) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// These files have the values that each program writes in a way of its own.
func TestSpecialValuesOfOtherPrograms(t *testing.T) {
	const (
		ofMariaDB = `[{"text":"a\t\",\"\u0000b\r\nc\\","literal":"\\N","empty":""}]`
		withNull  = `[{"id":"a","empty":""}]`
	)
	optional := withParams("row {missing: string?, empty: string?}")
	for _, c := range []struct {
		name string
		o    Options
		want string
	}{
		{"psql-escapes.tsv", Options{Quoting: QuotingBackslash}, `[{"text":"a\tb\r\nc\\","literal":"\\N"}]`},
		{"mariadb-escapes.csv", Options{Quoting: QuotingCSVBackslash}, ofMariaDB},
		{"mariadb-escapes-crlf.csv", Options{Quoting: QuotingCSVBackslash}, ofMariaDB},
		{"psql-null.csv", optional, withNull},
		{"psql-null.csv", Options{NullIsEmpty: true}, withNull},
		{"sqlite-null.csv", optional, withNull},
		{"sqlite-null.csv", Options{NullIsEmpty: true}, withNull},
		{"r-integers.csv", withParams("row {n: integer}"), `[{"n":100000}] [{"n":120000}] [{"n":-300000}] [{"n":12000000}] [{"n":123456000000}]`},
	} {
		if got := readExport(t, c.name, c.o); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
	}
}

// SQLite stores booleans as 1 and 0, also in its JSON. pandas turns such a column into floats
// if it has an empty cell.
func TestNumbersAsBooleans(t *testing.T) {
	method := command.Method{Params: []string{"row"}, Doc: "@param row {n: integer, ok?: boolean}"}
	options := Options{Params: signature.Of(method).Params}
	const rows = `[{"n":1,"ok":true}] [{"n":0,"ok":false}] [{"n":1}]`
	for file, want := range map[string]string{
		",n,ok\n0,1,1.0\n1,0,0.0\n2,1,\n":                                 rows,
		"{\"n\":1,\"ok\":1}\n{\"n\":0,\"ok\":0.0}\n{\"n\":1,\"ok\":null}": rows,
	} {
		if got := readRows(strings.NewReader(file), options); !reflect.DeepEqual(decodeRows(got), decodeRows(want)) {
			t.Errorf("%q:\n got %s\nwant %s", file, got, want)
		}
	}
	for file, want := range map[string]string{
		"n,ok\n1,0.5\n":    "is not a boolean",
		"n,ok\n1,1.000\n":  "is not a boolean", // a thousand in some locales
		`{"n":1,"ok":2}`:   "has the wrong type",
		`{"n":1,"ok":0.5}`: "has the wrong type",
	} {
		if got := readRows(strings.NewReader(file), options); !strings.Contains(got, want) {
			t.Errorf("%q:\n got %s\nwant %s", file, got, want)
		}
	}
}
