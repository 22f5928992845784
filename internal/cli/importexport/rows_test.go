package importexport

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// readRows is like readExactly, but takes the undeclared columns of CSV as text.
func readRows(file io.Reader, o Options) string {
	in := bufio.NewReader(file)
	start, _ := in.Peek(100)
	if cmp.Or(o.Format, formatOf(bytes.Trim(start, bom+" \r\n"))) == CSV {
		types := map[string]string{allOthers: typeString}
		maps.Copy(types, o.Types)
		o.Types = types
	}
	return readExactly(in, o)
}

// readExactly reads the rows of an import file, and returns the call arguments for each row as JSON.
// If an error stops the reading, the result ends with "! " and the error message.
func readExactly(file io.Reader, o Options) string {
	var got []string
	rows, unit, err := NewRows(file, o)
	for err == nil {
		var row Row
		if row, err = rows(); err == nil {
			text, _ := jsonvalue.AppendExact(nil, row.Args)
			got = append(got, string(text))
		}
	}
	if bad, ok := errors.AsType[*RowError](err); ok {
		got = append(got, fmt.Sprintf("! %s %d: %v", unit, bad.Line, err))
	} else if !errors.Is(err, io.EOF) {
		got = append(got, "! "+err.Error())
	}
	return strings.Join(got, " ")
}

// withParams returns the options for a method whose parameters have the given annotations, such as
// "id string". A method with two parameters gets the column id as its key.
func withParams(annotations ...string) Options {
	var m command.Method
	for _, annotation := range annotations {
		name, _, _ := strings.Cut(annotation, " ")
		m.Params = append(m.Params, name)
		m.Doc += "@param " + annotation + "\n"
	}
	o := Options{Params: signature.Of(m).Params}
	if len(annotations) == 2 {
		o.Key = "id"
	}
	return o
}

func TestSpreadsheetForms(t *testing.T) {
	const want = `[{"id":"007","name":"Zoë, Ltd; \"Z\""}] [{"id":"2","name":""}]`
	for name, file := range map[string]string{
		"plain":          "id,name\n007,NAME\n2,\n",
		"BOM, CRLF":      "\ufeffid,name\r\n007,NAME\r\n2,",
		"CR":             "id,name\r007,NAME\r2,\r",
		"semicolons":     "id;name\n007;NAME\n2;\n",
		"tabs":           "id\tname\n007\tNAME\n2\t\n",
		"sep line":       "sep=;\nid;name\n007;NAME\n2;\n",
		"blank rows":     "\n,\nid,name\n\n007,NAME\n,\n2,\n,\n\n",
		"title":          "Users\n\nid,name\n007,NAME\n2,\n",
		"padded title":   "\"Users, 2026\";\n;\nid;name\n007;NAME\n2;\n",
		"comment":        "# users, by id\nid,name\n007,NAME\n2,\n",
		"empty columns":  "id,name,,\n007,NAME,,\n2,,,\n",
		"spaces":         "id, name\n007, NAME\n2, \n",
		"two sep lines":  "sep=;\nid;name\n007;NAME\nsep=;\nid;name\n2;\n",
		"files appended": "id,name\n007,NAME\n\ufeffid,name\n2,\n",
	} {
		file = strings.ReplaceAll(file, "NAME", `"Zoë, Ltd; ""Z"""`)
		if got := readRows(strings.NewReader(file), Options{KeepsSparse: true}); got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestRows(t *testing.T) {
	annotated := func(key string) Options {
		scripts := []command.Script{{Source: "---@class Row\n---@field n integer\n---@field ok? boolean\n---@field tags? string[]"}}
		m := command.Method{Params: []string{"id", "row"}, Doc: "@param id " + key + "\n@param row Row"}
		return Options{Key: "id", Params: signature.Of(m).Params, Declared: signature.Read(&command.Description{Scripts: scripts}).Types}
	}
	number := Options{Types: map[string]string{"n": "number"}}
	resumed := Options{Types: number.Types, From: 2} // so that the sample causes no advice
	checkRows(t, []rowsCase{
		{"id,n\n1,2\n", Options{Key: "id"}, `["1",{"id":"1","n":"2"}]`},
		{"Due At,Free Text\n5,x\n", withParams("row {due_at?: integer}"), `[{"due_at":5,"Free Text":"x"}]`},
		{"Due At,DUE_AT\nx,5\n", withParams("row {due_at?: integer}"), `[{"Due At":"x","due_at":5}]`},
		{"Due At\nx\n", withParams(`row {due_at?: integer, ["Due At"]: string}`), `[{"Due At":"x"}]`},
		{"name\nann\nsmith, bob\n", Options{}, `! line 3: cell 2`},
		{"Users\n\nid\n1\n", Options{Key: "id"}, `["1",{"id":"1"}]`},
		{"Users\n\nid\n1\n", Options{}, "! line 1 may be a title"},
		{"As of,today,\nid,n,x\n1,2,3\n", Options{}, "! line 2: cell 3, \"x\", has no name in the header in line 1"},
		{"As of,today\nid,n\n1,2\n", Options{HeaderLine: 2}, `[{"id":"1","n":"2"}]`},
		{"1,ann\n2,bob\n", Options{}, "! line 1 starts with a number"},
		{"name;price, EUR\ntea;1,50\n", Options{}, "! the delimiter may be ',' or ';'"},
		{"last, first, title\tcity\nLee, Ann, Dr\tRome\n", Options{}, `! the delimiter may be ',' or '\t'`},
		{"last, first\tcity\nLee, Ann\tRome\n", Options{Tabs: true}, `[{"last, first":"Lee, Ann","city":"Rome"}]`},
		{"a,b\n1,2\n", Options{Tabs: true}, `[{"a":"1","b":"2"}]`},
		{"n\n12.0\n9007199254740993.0\n", Options{Types: map[string]string{"n": "integer"}}, `[{"n":12}] ! line 3: column "n": "9007199254740993.0" is too large`},
		{"a,a\n1,2\n", Options{}, `! nothing was imported, because the header in line 1 repeats ["a"]`},
		{"a,b\n1,2\n", Options{Key: "id"}, `! no column "id" for --key`},
		{"a,b\n,2\n", Options{Key: "a"}, `! line 2: the key column "a" is empty`},
		{"a,b\n\"x\ny\",2\n3\n4,5\n", Options{}, `! line 4: too few cells: found 1, expected 2`},
		{"a,b\n1,2\n3,\"x\n5,6\n", Options{}, `! line 3: extraneous or missing "`},
		{"a,b\n1,5\" disk\n3,4\n", Options{From: 3}, `[{"a":"3","b":"4"}]`},
		{"a,b\n1,Zo\xeb\n", Options{}, `! nothing was imported, because "Zo\xeb" in line 2 is not UTF-8`},
		{"a,b\n1,Zo\xeb\n", Options{From: 2}, `! line 2: cell 2, "Zo\xeb", is not UTF-8`},
		{"\xff\xfea\x00\n\x00\xeb\x00", Options{}, `[{"a":"ë"}]`},
		{"a\x00\n\x00b\x00", Options{}, "! the header in line 1 is not UTF-8"},
		{"\x1f\x8b\x08\x00", Options{}, "! the header in line 1 is not UTF-8"},
		{"PK\x03\x04", Options{}, "! input is a workbook"},
		{"", Options{Format: CSV}, "! the input is empty"},
		{"", Options{}, ""},
		{"email\nann\nemail\n", Options{}, `[{"email":"ann"}] [{"email":"email"}]`},
		{"id,n\n\ufeffa,1\n", Options{}, `[{"id":"a","n":"1"}]`},
		{"en,de\nde,en\n", Options{HeaderLine: 1}, `[{"en":"de","de":"en"}]`},

		{"\"\",\"a\",\"n\"\n\"1\",\"x\",NA\n\"2\",NA,3\n", Options{Types: number.Types, Null: "NA"}, `[{"a":"x"}] [{"n":3}]`}, // as R's write.csv
		{"\"\",\"n\"\n\"1\",NA\n", number, "! nothing was imported, because NA may stand for a missing value"},
		{"n\n1\nNA\n", Options{Types: number.Types, From: 3}, `! line 3: column "n": "NA" is not a number; enter a number, or leave it empty if the method does not require it; if it stands for a missing value, pass --null 'NA'`},
		{",n\nann,1\n", Options{}, `! line 2: the first column has no name, but "ann" is not a row number; name that column`},
		{"a\tb\n\"Al\" Lee\t\"x\"\n", Options{}, `[{"a":"\"Al\" Lee","b":"\"x\""}]`},
		{"a\tb\n1\t2\n\"x\ny\"\t3\n4\n5\t6\n", Options{}, `! line 5: too few cells`},
		{"a\tb\n1\t\"x\"\n2\t5\" nail\n", Options{}, "! some cells are in quotes, but others contain a quote"},
		{"a\tb\n1\t\"x\"\n2\t5\" nail\n", Options{Quoting: QuotingNone}, `[{"a":"1","b":"\"x\""}] [{"a":"2","b":"5\" nail"}]`},
		{"a\tb\n1\t5\" nail\n", Options{Quoting: QuotingCSV}, `! line 2: bare "`},
		{"Sizes in \"\n\na\tb\n1\t\"x\"\n", Options{}, `[{"a":"1","b":"x"}]`},
		{"name\n5\" nail, steel\n", Options{Tabs: true}, `[{"name":"5\" nail, steel"}]`},
		{"a\tb\nx\\\ty\\\\\tp\\\nq\\0\n3\n4\t5\n", Options{Quoting: QuotingBackslash}, `! line 4: too few cells`},
		{"a\tb\nx\\\ty\\\\\tp\\\nq\\0\n", Options{Quoting: QuotingBackslash}, `[{"a":"x\ty\\","b":"p\nq\u0000"}]`}, // as MySQL's INTO OUTFILE

		{"a,n\nx,\nx, -1.5\n", number, `[{"a":"x"}] [{"a":"x","n":-1.5}]`},
		{"a;n\nx;1,5\nx;1.234\n", resumed, `[{"a":"x","n":1.5}] ! line 3: column "n": "1.234" may have a decimal or a thousands separator`},
		{"a;n\nx;1,234\n", Options{Types: number.Types, Decimal: ","}, `[{"a":"x","n":1.234}]`},
		{"a,n\nx,\"1,234\"\n", resumed, `! line 2: column "n": "1,234" is not a number`},
		{"a,n\nx,\u221235\n", number, `[{"a":"x","n":-35}]`},
		{"a,n\nx,(35)\n", resumed, `! line 2: column "n": "(35)" is not a number; pass --type 'n=amount', or --type 'n=cents'`},
		{"a,n\nx,(35\n", number, `! line 2: column "n": "(35" is not a number; save negative numbers with a leading minus sign`},
		{"a,n\nx,5 kg\n", number, `! line 2: column "n": "5 kg" is not a number; save numbers with the digits 0-9, and without units`},
		{"a,n,m\nTotal,5\n", number, `! line 2: too few cells: found 2, expected 3 as in the header in line 1; if this row is a total`},
		{"'=a,b\n'+44,''-1\n'=a,b\n'tis,'\n", Options{Apostrophes: ApostrophesStrip}, `[{"=a":"+44","b":"'-1"}] [{"=a":"'tis","b":"'"}]`},
		{"a,n\nx,NaN\n", resumed, `! line 2: column "n": "NaN" is not a number`},
		{"a,n\nx,9007199254740993\n", number, `! line 2: column "n": "9007199254740993" is too large`},
		{"id,n,ok,tags\n1,2,TRUE,\"[\"\"a\"\"]\"\n2,3,,\n", annotated("integer"), `[1,{"id":"1","n":2,"ok":true,"tags":["a"]}] [2,{"id":"2","n":3}]`},
		{"id,n\n1,2\n", annotated("string|number"), `["1",{"id":"1","n":2}]`},
		{"id,n\n1,1.2E+15\n", annotated("string"), `! line 2: column "n": "1.2E+15" is in scientific notation`},
		{"id,n\n1,\n", annotated("string"), `! line 2: column "n" is empty`},
		{"id,n\n1,NULL\n", func() Options { o := annotated("string"); o.Null = "NULL"; return o }(), `! line 2: column "n" is null`},
		{"ID,N\n1,2\n", annotated("string"), `["1",{"id":"1","n":2}]`},
		{"id,m\n1,2\n", annotated("string"), `! no column "n" for the method's parameter row`},

		{"\ufeff{\"id\":1}\r\n\n{\"id\":2}", Options{Key: "id"}, `[1,{"id":1}] [2,{"id":2}]`},
		{`{"key":"a","value":1}`, Options{Key: "key"}, `["a",{"key":"a","value":1}]`},
		{`{"$key":1,"$value":{"id":"x"}}`, Options{}, `[1,{"id":"x"}]`},
		{`{"$key":1,"$value":{"id":"x"}}`, Options{Key: "id", Ignore: []diag.Code{diag.RowAltered}}, `["x",{"id":"x"}]`},
		{`{"$key":1,"$value":5}`, Options{NoKey: true}, `[5]`},
		{`{"$key":1,"$value":5}`, Options{Params: []signature.Field{{Name: "item"}}}, `[5]`},
		{`{"id":7,"n":"2","ok":"yes","tags":"","more":"1"}`, annotated("string"), `["7",{"id":7,"more":"1","n":2,"ok":true}]`},
		{`{"id":"7","n":2,"tags":["a"]}`, annotated("integer"), `[7,{"id":"7","n":2,"tags":["a"]}]`},
		{`{"id":7,"n":"n/a"}`, annotated("string|number"), `! line 1: field "n": "n/a" is not a number; enter a number`},
		{`{"id":7,"n":"9007199254740993"}`, annotated("any"), `! line 1: field "n": "9007199254740993" is too large to represent exactly as a number; pass --type n=string`},
		{`{"id":7,"n":0.5}`, annotated("any"), `! line 1: "n" has the wrong type: expected integer`},
		{`{"id":7,"n":1,"tags":1}`, annotated("any"), `! line 1: "tags" has the wrong type`},
		{`{"id":7,"n":null}`, annotated("any"), `! line 1: "n" is missing`},
		{"{\"a\":1}\n{\"a\":", Options{}, `[{"a":1}] ! line 2: invalid JSON`},
		{"{\"a\":\n{\"a\":2}", Options{From: 2}, `[{"a":2}]`},
		{`{"a":1}`, Options{Key: "id"}, `! line 1: the row has no field "id"`},
		{`[{"a":1}]`, Options{Format: JSONLines}, "! line 1: found an array, but JSON Lines has one object per line; pass --format json"},
	})
}

type rowsCase struct {
	file string
	o    Options
	want string // the expected rows; an error message only has to match as a prefix
}

func checkRows(t *testing.T, cases []rowsCase) {
	t.Helper()
	for _, c := range cases {
		got := readRows(strings.NewReader(c.file), c.o)
		if got != c.want && !(strings.Contains(c.want, "! ") && strings.HasPrefix(got, c.want)) {
			t.Errorf("%q:\n got %s\nwant %s", c.file, got, c.want)
		}
	}
}

// Scientific notation is accepted for an integer only in a form that has lost no digits.
func TestIntegersInScientificNotation(t *testing.T) {
	integer := withParams("row {n: integer}")
	checkRows(t, []rowsCase{{"a;n\nx;1,2e+07\n", integer, `[{"a":"x","n":12000000}]`}})
	for _, text := range []string{"1.23457E+11", "1E+05", "1.23457e+06", "1e+15", "1e-04", "1.5e+00"} {
		checkRows(t, []rowsCase{{"n\n" + text, integer, `! line 2: column "n": "` + text + `" is in scientific notation`}})
	}
}

func TestEmptyCellsAsNil(t *testing.T) {
	optional := withParams("row {s: string?}")
	optional.KeepsSparse = true
	otherNull, escaped, typed := optional, optional, optional
	otherNull.Null = "NA"
	escaped.Quoting = QuotingBackslash
	typed.Types = map[string]string{"s": typeString}
	aliased := withParams("row {s: Text, n: Count}")
	aliased.Declared = signature.Read(&command.Description{Scripts: []command.Script{{Source: "---@alias Text string?\n---@alias Count integer|nil"}}}).Types
	required := withParams("row {s: string}")
	required.NullIsEmpty = true
	const (
		missing = `[{"a":"x"}]`
		empty   = `[{"a":"x","s":""}]`
	)
	checkRows(t, []rowsCase{
		{"a,s\nx,\nx,\"\"\nx, \n", optional, missing + " " + empty + ` [{"a":"x","s":" "}]`},
		{"a|s\nx|\n", optional, missing},
		{"a, s\r\n\r\nx, \r\n\r\nx, \"\"", optional, missing + " " + empty},
		{"a,s\n\"é\n\nx\",\"\"\n\"é\n\nx\",\n", optional, `[{"a":"é\n\nx","s":""}] [{"a":"é\n\nx"}]`},
		{"a,s,n\nx,,\n", aliased, missing},
		{"a,s\nx,\n", withParams("row {s: string}"), empty},
		{"a,s\nx,\n", typed, empty},
		{"a,s\nx,\n", required, `! line 2: column "s" is null`},
		// A file with another notation for null means an empty string.
		{"a,s\nx,\nx,NA\n", otherNull, empty + " " + missing},
		{"a\ts\nx\t\nx\t\\N\n", escaped, empty + " " + missing},
	})
}

// A CRLF in a cell is data, unless the whole file may have been converted.
func TestCarriageReturnsInCells(t *testing.T) {
	const (
		kept = `[{"a":"1\r\n2\n3","b":"\n\r\r\n"}]`
		lost = `[{"a":"1\n2\n3","b":"\n\r\n"}]`
		row  = "\"1\r\n2\n3\",\"\n\r\r\n\""
	)
	checkRows(t, []rowsCase{
		{"a,b\n\n" + row + "\n", Options{}, kept},
		{"a,b\r\n" + row + "\r\n", Options{}, lost},
		{"a,b\r\n" + row, Options{}, lost},
		{"a,b\r\n\r\n" + row + "\r\n", Options{Quoting: QuotingCSV}, kept},
	})
}

func TestDoubtfulLayoutsStopTheImport(t *testing.T) {
	checkNotes(t, Options{}, map[string]string{
		"last, first;price, EUR\nLee, Ann;1,50\n":          "the delimiter would be ',', but may be ';'",
		"id,lat|lon\n1,2|3\n":                              "the delimiter would be ',', but may be '|'",
		"id;name;price, EUR\n1;tea;1,50\n":                 "",
		"id,\"a;b\"\n1,\"2;3\"\n":                          "",
		"name,2nd line\nann,x\n":                           "",
		"country,2025,2026\nChile,1,2\n":                   "",
		"id,tags\na,x|y\nb,y|z\n":                          "",
		"id,tags\na,x;y\nb,y;z\n":                          "",
		"name,weight\n,kg\nann,61\nTotal,61\n":             "",
		"id, name\n1, ann\n":                               "",
		"id,name\n1,ann,\n2,bob,\n":                        "",
		"id,name,note\n1,ann,\n2,Lee, Bob,\n":              "line 3: the row has 4 cells, but the header has 3",
		"id,address\n1,\"Flat 2, Mill Lane\nLeeds, UK\"\n": "",
		"en,de\nde,en\n":                                   "line 2: the row has the header's names in another order",
		",name\n0,ann\n1,bob\n2,cy\n":                      "",
		",name\n1,ann\n2,bob\n7,cy\n":                      "line 4: the first column has no name, so it would be left out; if 7",
		"id\tsize\n1\t\"5\n2\t7\"\n":                       "line 2: quotes would join lines 2 to 3 into one row",
		"id\tsize\n1\t5\" nail\r\n2\t\r\n3\t4\r\n":         "",
		"id\tpath\n1\tC:\\Users\\tom\n":                    "",
		"id\tpath\n1\ta\\tb\n":                             `line 2: the backslashes in a\tb`,
		"id,name\n1,\\N\n":                                 `line 2: \N would be imported as text; pass --null`,
	})
}

// A flag that chooses one reading of a file ends the doubt.
func TestFlagsSettleDoubts(t *testing.T) {
	checkNotes(t, Options{HeaderLine: 1}, map[string]string{"en,de\nde,en\n": "", "ann,100\nbob,200\n": ""})
	checkNotes(t, Options{Key: "id"}, map[string]string{"id,2026-01-01\na,1\n": ""})
	checkNotes(t, Options{Delimiter: ','}, map[string]string{"id,lat|lon\n1,2|3\n": ""})
	checkNotes(t, Options{Null: `\N`}, map[string]string{"id,name\n1,\\N\n": ""})
	checkNotes(t, Options{From: 3}, map[string]string{",name\n6,ann\n7,bob\n8,cy\n": ""})
	for _, quoting := range QuotingNames {
		checkNotes(t, Options{Quoting: quoting}, map[string]string{"id\tsize\n1\t\"5\n2\t7\"\n3\t\\N\n": ""})
	}
}

// checkNotes reads each file, whose warning or doubt must start with the given text. If that is empty, there must be
// neither. A doubt must stop the import, and the --ignore that it names must let all rows through.
func checkNotes(t *testing.T, o Options, files map[string]string) {
	t.Helper()
	for file, want := range files {
		var got string
		o := o
		o.Warn = func(d diag.Diagnostic) { got += d.Text }
		rows := readRows(strings.NewReader(file), o)
		if m := doubtError.FindStringSubmatch(rows); m != nil {
			o.Ignore = []diag.Code{diag.Code(m[2])}
			got = m[1]
			rows = readRows(strings.NewReader(file), o)
		}
		if strings.Contains(rows, "! ") || !strings.HasPrefix(got, want) || (want == "" && got != "") {
			t.Errorf("%q: rows %s, note %q, want %q", file, rows, got, want)
		}
	}
}

var doubtError = regexp.MustCompile(`! (?:nothing was imported, because )?(.*); --ignore (\S+) accepts that$`)

func TestNullInArrayStopsTheImport(t *testing.T) {
	checkNotes(t, Options{}, map[string]string{
		`{"v":[1,null,3]}`:                       "line 1: an array has null",
		"{}\n" + `{"a":{"b":[{"c":[1,null]}]}}`:  "line 2: an array has null",
		`{"$key":1,"$value":[null]}`:             "line 1: an array has null",
		`{"$key":1,"$value":null}`:               "",
		`{"a":null,"v":["null",{"b":null},192]}`: "",
	})
	checkNotes(t, Options{Types: map[string]string{"v": "json"}}, map[string]string{
		"id,v\na,\"[1,null]\"\n": "line 2: an array has null",
		"id,v\na,null\n":         "",
	})
}

// endlessReader is a reader that returns one line of infinite length.
type endlessReader struct{}

func (endlessReader) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

func TestRowSizeIsBounded(t *testing.T) {
	effort.Long(t)
	for _, start := range []string{"a,b\n1,\"", "a\tb\n1\t", "{}\n{", `[{},{"a":"`} {
		if got, want := readRows(io.MultiReader(strings.NewReader(start), endlessReader{}), Options{}), fmt.Sprint(" 2: ", errRowSize); !strings.Contains(got, want) {
			t.Errorf("%q: %.200s", start, got)
		}
	}
}
