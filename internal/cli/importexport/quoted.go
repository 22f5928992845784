package importexport

import (
	"bufio"
	"encoding/csv"
	"errors"
	"io"
	"strings"
	"unicode"
)

// A quotedReader reads rows whose cells may be in quotes. It accepts what csv.Reader does, and also blanks after a
// closing quote. Unlike that reader, it keeps a CR inside quotes, and the difference between "" and an empty cell.
type quotedReader struct {
	in        *bufio.Reader
	delimiter string
	padded    bool // cells lose their leading spaces
	lenient   bool // a quote is text if it doesn't begin its cell

	// A CRLF in a cell is data, unless rows end with one too: the whole file may then have been
	// converted. keepsCR says that it was not.
	keepsCR  bool
	crlfRows bool

	// Of the latest line:
	line    int
	rest    string // what is left to parse, without the line break
	lineEnd string

	// Of the latest row:
	firstLine string // without its line break
	inQuotes  []bool // which cells were in quotes
	hasCR     bool   // a cell had a CRLF
	lostCR    bool   // that became LF
}

func newQuotedReader(file io.Reader, l *layout, linesAbove int) *quotedReader {
	return &quotedReader{in: bufio.NewReader(file), delimiter: string(l.delimiter), padded: l.padded, line: linesAbove}
}

// read is like cellReader.read.
func (r *quotedReader) read() (cells []string, line int, err error) {
	for r.rest = ""; r.rest == ""; {
		if err := r.readLine(); err != nil {
			return nil, 0, err
		}
	}
	line = r.line
	r.firstLine = r.rest
	r.hasCR = false
	cells = make([]string, 0, len(r.inQuotes))
	r.inQuotes = r.inQuotes[:0]
	for {
		cell, err := r.readCell()
		switch {
		case err == nil:
			cells = append(cells, cell)
		case errors.Is(err, csv.ErrQuote), errors.Is(err, csv.ErrBareQuote):
			return nil, line, &csv.ParseError{StartLine: line, Line: r.line, Err: err}
		default:
			return nil, 0, err
		}
		if r.rest == "" {
			r.settleCRs(cells)
			return cells, line, nil
		}
		r.rest = r.rest[len(r.delimiter):]
	}
}

func (r *quotedReader) readLine() error {
	text, err := r.in.ReadString('\n')
	if err != nil && (text == "" || !errors.Is(err, io.EOF)) {
		return err
	}
	r.line++
	r.rest = strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r")
	r.lineEnd = text[len(r.rest):]
	return nil
}

// readCell reads up to the next delimiter, or to the end of the row.
func (r *quotedReader) readCell() (string, error) {
	if r.padded {
		r.rest = strings.TrimLeftFunc(r.rest, unicode.IsSpace)
	}
	inQuotes := strings.HasPrefix(r.rest, `"`)
	r.inQuotes = append(r.inQuotes, inQuotes)
	if inQuotes {
		return r.readQuotedCell()
	}
	cell := r.rest
	if end := strings.Index(cell, r.delimiter); end >= 0 {
		cell = cell[:end]
	}
	r.rest = r.rest[len(cell):]
	if !r.lenient && strings.IndexByte(cell, '"') >= 0 {
		return "", csv.ErrBareQuote
	}
	return cell, nil
}

func (r *quotedReader) readQuotedCell() (string, error) {
	var start []byte // the cell up to its latest doubled quote or line break
	r.rest = r.rest[1:]
	for {
		text, after, hasQuote := strings.Cut(r.rest, `"`)
		switch {
		case !hasQuote:
			start = append(append(start, text...), r.lineEnd...)
			r.hasCR = r.hasCR || r.lineEnd == "\r\n"
			if err := r.readLine(); errors.Is(err, io.EOF) {
				return "", csv.ErrQuote
			} else if err != nil {
				return "", err
			}
		case strings.HasPrefix(after, `"`):
			start = append(append(start, text...), '"')
			r.rest = after[1:]
		default:
			r.rest = after
			if start != nil {
				text = string(start) + text
			}
			return text, r.skipBlanks()
		}
	}
}

// skipBlanks passes the spaces and tabs after a closing quote. Anything else before the cell's end is an error.
func (r *quotedReader) skipBlanks() error {
	for r.rest != "" && !strings.HasPrefix(r.rest, r.delimiter) {
		if r.rest[0] != ' ' && r.rest[0] != '\t' {
			return csv.ErrQuote
		}
		r.rest = r.rest[1:]
	}
	return nil
}

// settleCRs turns each CRLF in a row's cells into LF, if the file may have been converted.
func (r *quotedReader) settleCRs(cells []string) {
	if strings.HasSuffix(r.lineEnd, "\n") {
		r.crlfRows = r.lineEnd == "\r\n"
	}
	r.lostCR = r.hasCR && r.crlfRows && !r.keepsCR
	if r.lostCR {
		for i, cell := range cells {
			cells[i] = strings.ReplaceAll(cell, "\r\n", "\n")
		}
	}
}
