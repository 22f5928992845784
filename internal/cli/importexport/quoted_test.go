package importexport

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// Unless a blank follows a quote, a quotedReader finds the same rows and errors as the standard library.
func TestQuotedReaderAgreesWithPackageCSV(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"a", "é", ",", ",", `"`, `"`, `""`, "\n", "\r\n", " "}
	blankAfterQuote := regexp.MustCompile(`" +`)
	for i := range 3000 {
		var text strings.Builder
		for range random.IntN(14) {
			text.WriteString(pieces[random.IntN(len(pieces))])
		}
		file := blankAfterQuote.ReplaceAllString(text.String(), `"`)
		l := layout{delimiter: ',', padded: i%2 == 0}
		ours := newQuotedReader(strings.NewReader(file), &l, 0)
		theirs := csv.NewReader(strings.NewReader(file))
		theirs.FieldsPerRecord = -1
		theirs.TrimLeadingSpace = l.padded
		got := describeRows(ours.read)
		want := describeRows(func() ([]string, int, error) {
			cells, err := theirs.Read()
			if err != nil {
				return nil, 0, err
			}
			line, _ := theirs.FieldPos(0)
			return cells, line, nil
		})
		if got != want {
			t.Fatalf("%q, padded %v:\n got %s\nwant %s", file, l.padded, got, want)
		}
	}
}

// describeRows returns all rows and errors as text, with LF for CRLF.
func describeRows(read func() ([]string, int, error)) string {
	var text strings.Builder
	for {
		cells, line, err := read()
		switch syntax, malformed := errors.AsType[*csv.ParseError](err); {
		case errors.Is(err, io.EOF):
			return strings.ReplaceAll(text.String(), `\r\n`, `\n`)
		case malformed:
			fmt.Fprintf(&text, "%d-%d %v; ", syntax.StartLine, syntax.Line, syntax.Err)
		default:
			fmt.Fprintf(&text, "%d %q; ", line, cells)
		}
	}
}

func TestBlanksAfterAClosingQuote(t *testing.T) {
	const row = `[{"a":"x, y ","b":"z"}]`
	const malformed = `! line 2: extraneous or missing "`
	checkRows(t, []rowsCase{
		{"a,b\n\"x, y \" \t,\"z\" \r\n", Options{}, row},
		{"\"a\" ;\"b\"\t\n\"x, y \";\"z\" ", Options{}, row},
		{"a\tb\n\"x, y \" \tz\n", Options{}, row},
		{"\"a\" , \"b\"\n\"x, y \" , \"z\"\n", Options{}, row},
		{"a,b\n\"x, y \" ,z\n", Options{Quoting: QuotingCSVBackslash}, row},
		// A delimiter is no blank, and blanks elsewhere are text.
		{"a\tb\tc\n\"x\"\t\t\"z\"\n", Options{}, `[{"a":"x","b":"","c":"z"}]`},
		{"a b c\n\"x\"  \"z\"\n", Options{Delimiter: ' '}, `[{"a":"x","b":"","c":"z"}]`},
		{"a,b\n\"3\"\" ,x\",z \n", Options{}, `[{"a":"3\" ,x","b":"z "}]`},
		{"a,b\n\"x\" y,z\n", Options{}, malformed},
		{"a,b\n\"x\" \"y\",z\n", Options{}, malformed},
	})
}

// A stray quote in the header or a title swallows no line. The flags that the error names read the file.
func TestStrayQuotesAboveTheRows(t *testing.T) {
	const malformed = `! line 1: extraneous or missing " in quoted-field; if that line is a title, name the header's line with --header-line`
	const table = "a;b\nx;\"y\"\nv;w\nt;u\n"
	const rows = `[{"a":"x","b":"y"}] [{"a":"v","b":"w"}] [{"a":"t","b":"u"}]`
	const header = "\"a\" (short);b\nx;y\nv;w\n"
	const literal = `[{"\"a\" (short)":"x","b":"y"}] [{"\"a\" (short)":"v","b":"w"}]`
	checkRows(t, []rowsCase{
		{header, Options{}, malformed},
		{header, Options{HeaderLine: 1}, malformed},
		{header, Options{From: 3}, malformed},
		{header, Options{Quoting: QuotingNone}, literal},
		{strings.ReplaceAll(header, ";", "\t"), Options{}, literal},
		{"a;\"b\nx;y\n", Options{}, malformed},
		{"a 5\";b\nx;y\n", Options{}, `! line 1: bare "`},
		{"\"Sales\" in May\n" + table, Options{}, malformed},
		{"\"Sales\" in May\n" + table, Options{HeaderLine: 2}, rows},
		{"\"Sales\n" + table, Options{}, malformed},
		{"\"Sales\n" + table, Options{HeaderLine: 2}, rows},
		{"\"Sales\nin May\"\n" + table, Options{}, rows},
		{"Pipes of 5\"\n" + table, Options{}, rows},
	})
	// The rows below such a title, and below a heading of two lines, still decide the types.
	if got := followAdvice(t, "\"Sales\n\"a\nb\";n\nx;1\n", Options{HeaderLine: 2}, "--type 'n=number'"); got != `[{"a\nb":"x","n":1}]` {
		t.Errorf("got %s, want a number", got)
	}
}
