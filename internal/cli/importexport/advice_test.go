package importexport

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var advisedFlag = regexp.MustCompile(`(--[a-z-]+) (?:'([^']*)'|(\S+))`)

// followAdvice checks that a file is refused before its first row, and reads it again with the flags that the error names.
func followAdvice(t *testing.T, file string, o Options, wantFlags string) string {
	t.Helper()
	refusal := readExactly(strings.NewReader(file), o)
	_, flags, _ := strings.Cut(refusal, "; then add: ")
	if !strings.HasPrefix(refusal, "! nothing was imported") || flags != wantFlags {
		t.Errorf("%.60q:\n got %.900s\nwant a refusal with the flags %s", file, refusal, wantFlags)
	}
	for _, m := range advisedFlag.FindAllStringSubmatch(flags, -1) {
		value := m[2] + m[3]
		switch m[1] {
		case "--header-line":
			o.HeaderLine, _ = strconv.Atoi(value)
		case "--rename":
			digits, name, _ := strings.Cut(value, "=")
			position, _ := strconv.Atoi(digits)
			if o.Renames == nil {
				o.Renames = map[int]string{}
			}
			o.Renames[position] = name
		case "--type":
			o.Types = map[string]string{}
			for pair := range strings.SplitSeq(value, ",") {
				name, typ, _ := strings.Cut(pair, "=")
				o.Types[name] = typ
			}
		case "--omit":
			o.Omit = strings.Split(value, ",")
		case "--null":
			o.Null = value
		case "--decimal":
			o.Decimal = value
		case "--rows":
			o.Rows = value
		case "--date-order":
			o.Times.Order = value
		case "--last-line":
			o.LastLine, _ = strconv.Atoi(value)
		}
	}
	return readExactly(strings.NewReader(file), o)
}

func strictly(annotations ...string) Options {
	o := withParams(annotations...)
	o.Strict = true
	return o
}

func TestTheSecondAttemptSucceeds(t *testing.T) {
	for _, c := range []struct {
		file        string
		o           Options
		flags, want string
	}{
		{
			"Source,Office\nUpdated,today\n\nland,note,note,n\nPeru,a,b,..\nMali,c,d,2\nCuba,e,f,..\n", Options{},
			"--header-line 4 --rename '3=note_2' --type 'n=number' --null ..",
			`[{"land":"Peru","note":"a","note_2":"b"}] [{"land":"Mali","note":"c","note_2":"d","n":2}] [{"land":"Cuba","note":"e","note_2":"f"}]`,
		},
		{
			"Account;Mine\nday;text;sum\nMo;tea;-9,90 €\nTu;pay;1.250,00 €\n", Options{},
			"--header-line 2 --type 'sum=amount' --decimal ,",
			`[{"day":"Mo","text":"tea","sum":-9.9}] [{"day":"Tu","text":"pay","sum":1250}]`,
		},
		{"a,a,a_2,a\nw,x,y,z\n", Options{}, "--rename '2=a_3' --rename '4=a_4'", `[{"a":"w","a_3":"x","a_2":"y","a_4":"z"}]`},
		{"a,p\nx,$5\ny,€5\n", Options{}, "--type 'p=string'", `[{"a":"x","p":"$5"}] [{"a":"y","p":"€5"}]`},
		{"a,p\nx,$3.499\ny,$2.50\n", Options{}, "--type 'p=amount' --decimal .", `[{"a":"x","p":3.499}] [{"a":"y","p":2.5}]`},
		{"id,a\n1,x\nNA,y\n", Options{Key: "id"}, "--type 'id=string'", `["1",{"id":"1","a":"x"}] ["NA",{"id":"NA","a":"y"}]`},
		{"a,p\nx,\"$1,234.00\"\n", withParams("row {p: number}"), "--type 'p=amount' --decimal .", `[{"a":"x","p":1234}]`},
		{"sku,n,old,older\na,NA,1,x\n", strictly("row {sku: string, n?: integer}"), "--omit old,older --null NA", `[{"sku":"a"}]`},
		{`{"sku":"a","old":1}` + "\n" + `{"sku":"b","older":2,"oldest":null}`, strictly("row {sku: string}"), "--omit old,older", `[{"sku":"a"}] [{"oldest":null,"sku":"b"}]`},
		{`{"count":2,"items":[{"sku":"a"},{"sku":"b"}],"next":{}}`, Options{}, "--rows items", `[{"sku":"a"}] [{"sku":"b"}]`},
		{"{\n\"result\": {\"a.b\": [ {\"sku\":\"a\",\"old\":1} ]}}\n", strictly("row {sku: string}"), "--rows result.a.b --omit old", `[{"sku":"a"}]`},
	} {
		if got := followAdvice(t, c.file, c.o, c.flags); got != c.want {
			t.Errorf("%q with %s:\n got %s\nwant %s", c.file, c.flags, got, c.want)
		}
	}
}

// The advice also fits the rows far below the sample.
func TestAdviceReadsOn(t *testing.T) {
	file := "name,founded,people\n" + strings.Repeat("a town with a long name,1200,5\n", sampleBytes/25) + "Rome,unknown,NA\n"
	got := followAdvice(t, file, Options{}, "--type 'founded=string,people=number' --null NA")
	if want := `[{"name":"Rome","founded":"unknown"}]`; !strings.HasSuffix(got, want) {
		t.Errorf("got ...%s, want %s at the end", got[max(0, len(got)-200):], want)
	}
}

func TestTheErrorNamesChoicesToo(t *testing.T) {
	for file, want := range map[string]string{
		"a,n\n'=x,1\n":                  "pass --apostrophes strip, otherwise --apostrophes keep; then add: --type 'n=number'",
		"land,2024-01-05\nPeru,1\n":     "pass --header-line 1 --type '2024-01-05=number' if that line is the header",
		`{"a":[{"x":1}],"b":[{"x":2}]}`: `may be in ["a" "b"]; if it is a single row, pass --format json; otherwise name their field with --rows`,
	} {
		if got := readExactly(strings.NewReader(file), Options{}); !strings.HasSuffix(got, want) {
			t.Errorf("%q:\n got %s\nwant an error that ends with %s", file, got, want)
		}
	}
}

// A row that doesn't fit prevents the import if it is in the sample, and is never taken for the header. Below the
// sample, it stops the import there.
func TestRowThatDoesNotFitTheHeader(t *testing.T) {
	rows := func(n int) string { return strings.Repeat("ann,Bonn\n", n) }
	got := readRows(strings.NewReader("name,town\n"+rows(9)+"bob,Paris, Texas\n"+rows(20)), Options{})
	if !strings.HasPrefix(got, "! line 11: cell 3") || !strings.HasSuffix(got, "nothing was imported") {
		t.Errorf("got %s, want only an error about line 11", got)
	}
	const many = sampleBytes / 8
	got = readRows(strings.NewReader("name,town\n"+rows(many)+"bob\n"+rows(1)), Options{})
	if n := strings.Count(got, "Bonn"); n != many || !strings.Contains(got, fmt.Sprintf("! line %d: too few cells", many+2)) {
		t.Errorf("got %d rows and ...%s, want %d and an error about the short line", n, got[len(got)-100:], many)
	}
}

// Wherever the sample ends in a row, that row is no misfit.
func TestSampleThatEndsInsideARow(t *testing.T) {
	const row = "\"x\né\",y,z\n"
	for padding := range len(row) {
		file := "a,b,c\n" + strings.Repeat("p", sampleBytes-20+padding) + ",q,r\n" + strings.Repeat(row, 3)
		if got := readRows(strings.NewReader(file), Options{}); strings.Contains(got, "! ") {
			t.Errorf("with %d more bytes: got ...%s, want no error", padding, got[max(0, len(got)-200):])
		}
	}
}

func TestRenames(t *testing.T) {
	checkRows(t, []rowsCase{
		{"a,b\nx,y\na,b\n", Options{Renames: map[int]string{1: "id"}, Key: "id"}, `["x",{"id":"x","b":"y"}]`},
		{"a,b\nx,y\n", Options{Renames: map[int]string{3: "c"}}, "! --rename: neither the header in line 1 nor the rows below it have a column 3"},
		{`{"a":1}`, Options{Renames: map[int]string{1: "b"}}, "! --delimiter, --quoting, --null, --header-line, --last-line"},
		// Naming the columns of a file without a header would lose its first row.
		{"ann,100\nbob,200\n", Options{Renames: map[int]string{1: "id", 2: "n"}, Key: "id"}, `! nothing was imported, because "100" in line 1 looks like data`},
	})
}

func TestRowsInAField(t *testing.T) {
	items := Options{Rows: "items"}
	const none = `expected an object with an array in the field "items", for --rows`
	checkRows(t, []rowsCase{
		{`{"items":[{"a":1}],"x":{"items":[{"a":9}]}} {"items":[]} {"items":[{"a":2}]}`, items, `[{"a":1}] [{"a":2}]`},
		{`{"items":[{"a":1},{"a":2}]}`, Options{Rows: "items", From: 2}, `[{"a":2}]`},
		{`{"items":[{"a":1}]} {"error":"too many requests"}`, items, `[{"a":1}] ! row 2: ` + none},
		{`{"items":{"a":1}}`, items, "! row 1: " + none},
		{`[{"a":1}]`, items, "! row 1: " + none},
		{`{"items":[{"a":1}]`, items, `[{"a":1}] ! row 2: invalid JSON: unexpected end of input`},
		{`{"items":[{"a":1}],"next":`, items, `[{"a":1}] ! row 2: invalid JSON: unexpected end of input`},
		{"a\nx\n", items, "! --rows applies only to JSON"},
	})
}

func TestOneRowWithAList(t *testing.T) {
	const order = `{"items":[{"a":1}]}`
	const want = "[" + order + "]"
	checkRows(t, []rowsCase{
		{order, Options{Format: JSON}, want},
		{order, Options{Format: JSONLines}, want},
		{order, withParams("row {items: table[]}"), want},
		{order, Options{Types: map[string]string{"items": typeJSON}}, want},
		{order + "\n" + order, Options{}, want + " " + want},
		{`{"$key":"k","$value":[{"a":1}]}`, Options{}, `["k",[{"a":1}]]`},
		{`{"tags":["a"],"none":[]}`, Options{}, `[{"none":[],"tags":["a"]}]`},
	})
}

// A field that the method lacks stops the import at its row, if that is below the sample.
func TestLateSurplusField(t *testing.T) {
	file := strings.Repeat(`{"sku":"a"}`+"\n", sampleBytes/10) + `{"sku":"b","old":1}`
	got := readExactly(strings.NewReader(file), strictly("row {sku: string}"))
	if want := `takes no field ["old"]; correct any name that is misspelt, or pass --omit old`; !strings.HasPrefix(got, "[") || !strings.HasSuffix(got, want) {
		t.Errorf("got ...%s, want rows and then %s", got[max(0, len(got)-200):], want)
	}
}
