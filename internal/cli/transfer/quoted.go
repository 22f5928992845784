package transfer

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
)

// A quotedReader reads rows whose cells may be in quotes. It recovers from each row's text what
// csv.Reader discards: the difference between "" and an empty cell, and a CR inside quotes.
type quotedReader struct {
	csv    *csv.Reader
	above  int          // the number of lines in the file before the first that csv reads
	ahead  bytes.Buffer // the input that csv has taken, after the latest row
	offset int64        // where ahead starts in csv's input
	line   int          // the line on which ahead starts, as csv counts them

	// Of the latest row:
	inQuotes []bool // which cells were in quotes
	lostCR   bool   // a cell had a CRLF, which csv turned into LF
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

// examine sets inQuotes and lostCR from the text of a row, which includes the blank lines above it.
func (r *quotedReader) examine(text []byte, cells int) {
	r.lostCR = bytes.Contains(bytes.Trim(text, "\r\n"), []byte("\r\n"))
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
