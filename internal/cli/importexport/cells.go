package importexport

import (
	"bufio"
	"errors"
	"io"
	"strings"
)

// Values of Options.Quoting, which says how a file protects the delimiters and line breaks in a cell.
const (
	QuotingCSV       = "csv"       // with double quotes, as in RFC 4180
	QuotingNone      = "none"      // not at all, as sqlite3 writes tab-separated values
	QuotingBackslash = "backslash" // with escapes such as \t, as in the text formats of PostgreSQL and MySQL
	// QuotingCSVBackslash has both quotes and escapes, as MySQL's INTO OUTFILE writes them with ENCLOSED BY.
	QuotingCSVBackslash = "csv-backslash"
)

// QuotingNames lists the valid values of Options.Quoting.
var QuotingNames = []string{QuotingCSV, QuotingNone, QuotingBackslash, QuotingCSVBackslash}

// quotingAdvice names the styles for a file that is not valid CSV.
const quotingAdvice = `pass --quoting csv-backslash if quotes in a quoted cell are written as \", as by MySQL; ` +
	`if the file quotes no cells, pass --quoting none, or --quoting backslash for PostgreSQL's or MySQL's text`

// quoteRule explains a malformed row.
const quoteRule = `a cell that contains " must be quoted, with each " doubled; ` + quotingAdvice

// A cellReader splits a file into rows of cells. It leaves backslash escapes in the cells.
//
// Some programs quote values that are separated by tabs or bars, and others don't. Without
// Options.Quoting, the first line with a quote decides: a program that quotes would have written
// valid CSV there.
type cellReader struct {
	in      *bufio.Reader
	layout  *layout
	quoting string // empty until a line has decided it
	lines   int    // the number of lines that were read without quoted
	quoted  *quotedReader
	// lenient accepts a quote inside a cell that doesn't begin with one.
	lenient bool
	// verbatim is set if the user has named the quoting, and so vouches for the file's bytes.
	verbatim bool
}

func newCellReader(file io.Reader, l *layout, quoting string) *cellReader {
	verbatim := quoting != ""
	if quoting == "" && !l.mayBeUnquoted() {
		quoting = QuotingCSV
	}
	return &cellReader{in: bufio.NewReader(file), layout: l, quoting: quoting, verbatim: verbatim}
}

// skipTitles skips the lines above the header, whose quotes say nothing about the rows.
func (r *cellReader) skipTitles() error { return r.skipTo(r.layout.headerLine) }

// skipTo skips the lines above the given one, without parsing them. It must precede the first read.
func (r *cellReader) skipTo(line int) error {
	for ; r.lines+1 < line; r.lines++ {
		if _, err := r.in.ReadString('\n'); err != nil {
			return err
		}
	}
	return nil
}

// read returns the next row, and the line on which it starts. A malformed row is reported as a
// *csv.ParseError, and reading may continue after it.
func (r *cellReader) read() (cells []string, line int, err error) {
	if r.quoted != nil {
		return r.quoted.read()
	}
	text, err := r.readLine()
	if err != nil {
		return nil, 0, err
	}
	if r.quoting == "" && strings.Contains(text, `"`) {
		r.quoting = quotingOf(text, r.layout)
	}
	if r.quoting == QuotingCSV || r.quoting == QuotingCSVBackslash {
		r.startQuoted(text)
		return r.quoted.read()
	}
	line = r.lines + 1
	text = strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r")
	r.lines = line + strings.Count(text, "\n")
	return r.split(text), line, nil
}

// readLine reads up to and including a line break that is not escaped.
func (r *cellReader) readLine() (string, error) {
	var text strings.Builder
	for {
		part, err := r.in.ReadString('\n')
		text.WriteString(part)
		switch {
		case errors.Is(err, io.EOF) && text.Len() > 0:
			return text.String(), nil
		case err != nil:
			return "", err
		case r.quoting != QuotingBackslash || !endsInEscape(part[:len(part)-1]):
			return text.String(), nil
		}
	}
}

// endsInEscape reports whether text ends with a backslash that is not itself escaped.
func endsInEscape(text string) bool { return (len(text)-len(strings.TrimRight(text, `\`)))%2 == 1 }

// split splits a row that has no quoted cells.
func (r *cellReader) split(text string) (cells []string) {
	delimiter := string(r.layout.delimiter)
	start := 0
	end := 0
	for part := range strings.SplitSeq(text, delimiter) {
		end += len(part)
		if r.quoting != QuotingBackslash || !endsInEscape(part) || end == len(text) {
			cell := text[start:end]
			if r.layout.padded {
				cell = strings.TrimLeft(cell, " ")
			}
			cells, start = append(cells, cell), end+len(delimiter)
		}
		end += len(delimiter)
	}
	return cells
}

// quotingOf returns the quoting of a file, given its first line with a quote.
func quotingOf(line string, l *layout) string {
	for _, rest := range []string{"", `"`} { // a quoted cell may continue in the next line
		if _, _, err := newQuotedReader(strings.NewReader(line+rest), l, 0).read(); err == nil {
			return QuotingCSV
		}
	}
	return QuotingNone
}

// startQuoted makes a quotedReader read the rest of the file, beginning with the given line.
func (r *cellReader) startQuoted(line string) {
	rest := io.MultiReader(strings.NewReader(line), r.in)
	if r.quoting == QuotingCSVBackslash {
		rest = &escapesAsCSV{in: bufio.NewReader(rest)}
	}
	r.quoted = newQuotedReader(rest, r.layout, r.lines)
	r.quoted.lenient = r.lenient
	r.quoted.keepsCR = r.verbatim
}

// inQuotes reports whether cell i of the latest row was in quotes.
func (r *cellReader) inQuotes(i int) bool { return r.quoted != nil && r.quoted.inQuotes[i] }
