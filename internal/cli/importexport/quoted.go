package importexport

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"strings"
)

var crlf = []byte("\r\n")

// A quotedReader reads rows whose cells may be in quotes. It recovers from each row's text what
// csv.Reader discards: the difference between "" and an empty cell, and a CR inside quotes.
type quotedReader struct {
	csv    *csv.Reader
	above  int          // the number of lines in the file before the first that csv reads
	ahead  bytes.Buffer // the input that csv has taken, after the latest row
	offset int64        // where ahead starts in csv's input
	line   int          // the line on which ahead starts, as csv counts them

	// A CRLF in a cell is data, unless rows end with one too: the whole file may then have been
	// converted. keepsCR says that it was not.
	keepsCR  bool
	crlfRows bool

	// Of the latest row:
	inQuotes []bool // which cells were in quotes
	lostCR   bool   // a cell had a CRLF, which became LF
}

func newQuotedReader(file io.Reader, l *layout, linesAbove int) *quotedReader {
	r := &quotedReader{above: linesAbove, line: 1}
	r.csv = l.csvReader(io.TeeReader(file, &r.ahead))
	return r
}

// read is like cellReader.read.
func (r *quotedReader) read() (cells []string, line int, err error) {
	cells, err = r.csv.Read()
	text := r.ahead.Next(int(r.csv.InputOffset() - r.offset))
	if err == nil {
		r.examine(text, len(cells))
		r.restoreCRs(text, cells)
	}
	r.offset = r.csv.InputOffset()
	r.line += bytes.Count(text, []byte("\n"))

	if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
		syntax.StartLine += r.above
		syntax.Line += r.above
		return nil, syntax.StartLine, syntax
	} else if err != nil {
		return nil, 0, err
	}
	line, _ = r.csv.FieldPos(0)
	return cells, r.above + line, nil
}

// restoreCRs puts back the CRs that csv has removed from the line breaks in a row's cells, or sets lostCR.
func (r *quotedReader) restoreCRs(text []byte, cells []string) {
	if bytes.HasSuffix(text, []byte("\n")) {
		r.crlfRows = bytes.HasSuffix(text, crlf)
	}
	text = bytes.Trim(text, "\r\n")
	hasCR := bytes.Contains(text, crlf)
	r.lostCR = hasCR && r.crlfRows && !r.keepsCR
	if !hasCR || r.lostCR {
		return
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	for i, cell := range cells {
		parts := strings.Split(cell, "\n")
		for j := range len(parts) - 1 {
			if bytes.HasSuffix(lines[0], crlf) {
				parts[j] += "\r"
			}
			lines = lines[1:]
		}
		cells[i] = strings.Join(parts, "\n")
	}
}

// examine sets inQuotes from the text of a row, which includes the blank lines above it.
func (r *quotedReader) examine(text []byte, cells int) {
	r.inQuotes = r.inQuotes[:0]
	textLine := r.line
	for i := range cells {
		line, column := r.csv.FieldPos(i)
		for ; textLine < line; textLine++ {
			_, text, _ = bytes.Cut(text, []byte("\n"))
		}
		r.inQuotes = append(r.inQuotes, column <= len(text) && text[column-1] == '"')
	}
}
