package transfer

import (
	"bufio"
	"encoding/csv"
	"errors"
	"io"
	"regexp"
	"strings"

	"github.com/syncsh/syncsh/internal/diag"
)

// Values of Options.Quoting, which says how a file protects the delimiters and line breaks in a cell.
const (
	QuotingCSV       = "csv"       // with double quotes, as in RFC 4180
	QuotingNone      = "none"      // not at all, as sqlite3 writes tab-separated values
	QuotingBackslash = "backslash" // with escapes such as \t, as in the text formats of PostgreSQL and MySQL
)

// QuotingNames lists the valid values of Options.Quoting.
var QuotingNames = []string{QuotingCSV, QuotingNone, QuotingBackslash}

// backslashNull is a missing value under QuotingBackslash.
const backslashNull = `\N`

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
	quoted  *csv.Reader
	// options, if set, receives the warning about line breaks in quoted cells.
	options *Options
	// lenient accepts stray quotes under QuotingCSV.
	lenient bool
}

func newCellReader(file io.Reader, l *layout, quoting string) *cellReader {
	if quoting == "" && !l.mayBeUnquoted() {
		quoting = QuotingCSV
	}
	return &cellReader{in: bufio.NewReader(file), layout: l, quoting: quoting}
}

// skipTitles skips the lines above the header, whose quotes say nothing about the rows.
func (r *cellReader) skipTitles() error {
	for ; r.lines+1 < r.layout.headerLine; r.lines++ {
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
		return r.readQuoted()
	}
	text, err := r.readLine()
	if err != nil {
		return nil, 0, err
	}
	if r.quoting == "" && strings.Contains(text, `"`) {
		r.quoting = quotingOf(text, r.layout)
	}
	if r.quoting == QuotingCSV {
		r.startQuoted(text)
		return r.readQuoted()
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
	delimiter, start, end := string(r.layout.delimiter), 0, 0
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
		if _, err := l.csvReader(strings.NewReader(line + rest)).Read(); err == nil {
			return QuotingCSV
		}
	}
	return QuotingNone
}

// startQuoted makes a csv.Reader read the rest of the file, beginning with the given line.
func (r *cellReader) startQuoted(line string) {
	rest := io.MultiReader(strings.NewReader(line), r.in)
	if r.options != nil {
		rest = &quotedCRLF{Reader: rest, options: r.options, lines: r.lines}
	}
	r.quoted = r.layout.csvReader(rest)
	r.quoted.LazyQuotes = r.lenient
}

func (r *cellReader) readQuoted() (cells []string, line int, err error) {
	cells, err = r.quoted.Read()
	if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
		syntax.StartLine += r.lines
		syntax.Line += r.lines
		return nil, syntax.StartLine, syntax
	} else if err != nil {
		return nil, 0, err
	}
	line, _ = r.quoted.FieldPos(0)
	return cells, r.lines + line, nil
}

// quotedCRLF warns when a CRLF inside a quoted cell is read through it, because csv.Reader
// drops its CR. It also warns of a line break there that crLines may have converted.
type quotedCRLF struct {
	io.Reader
	options *Options
	lines   int // the number of complete lines
	quoted  bool
	afterCR bool
}

func (r *quotedCRLF) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	for _, c := range p[:n] {
		switch c {
		case '"':
			r.quoted = !r.quoted
		case '\n':
			r.lines++
			if r.quoted && r.lines >= r.options.From && (r.afterCR || r.options.crLines) {
				r.options.warnOnce(diag.RowAltered, "line %d ends inside quotes; all such line breaks are imported as LF, whereas JSON Lines preserves a CR", r.lines)
			}
		}
		r.afterCR = c == '\r'
	}
	return n, err
}

// escapes has the characters that stand for another after a backslash. \0 is MySQL's.
var escapes = map[byte]byte{'0': 0, 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// unescape decodes a cell under QuotingBackslash.
func unescape(cell string) string {
	if !strings.Contains(cell, `\`) {
		return cell
	}
	text := make([]byte, 0, len(cell))
	for i := 0; i < len(cell); i++ {
		c := cell[i]
		if c == '\\' && i+1 < len(cell) {
			i++
			c = cell[i]
			if meant, ok := escapes[c]; ok {
				c = meant
			}
		}
		text = append(text, c)
	}
	return string(text)
}

// escapedCell matches a cell that has backslashes, all of which a database could have added.
var escapedCell = regexp.MustCompile(`^(\\N|[^\\]*(\\[\\0bfnrtv][^\\]*)+)$`)

// mayBeEscaped reports whether a cell has another meaning under QuotingBackslash.
func mayBeEscaped(cell string) bool {
	return strings.Contains(cell, `\`) && escapedCell.MatchString(cell)
}
