package importexport

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

const (
	// Column names for an entry's key, and for a value that is not a record.
	keyColumn   = "key"
	valueColumn = "value"
	// columnsMax is the largest number of columns that spreadsheets support.
	columnsMax = 16384
	// surveysMax limits the attempts to collect the column names. An attempt fails if the
	// node no longer has the version of the state that it was reading.
	surveysMax = 5
)

// CSV writes a header and one row per entry. A row holds the entry's key and the fields of
// its value. The table is read twice; the first pass collects the field names.
func (x *Export) CSV(w io.Writer) error {
	t, header, err := x.survey()
	for try := 1; errors.Is(err, scan.ErrLost) && try < surveysMax; try++ {
		t, header, err = x.survey()
	}
	if err != nil {
		return withRemedy(err)
	}
	defer t.close()
	out := bufio.NewWriterSize(w, sampleBytes)
	line := x.appendHeader(nil, header)
	if err := writeLine(out, line); err != nil {
		return err
	}
	err = x.each(t, func(e command.Entry) (err error) {
		if line, err = x.appendRow(line[:0], e, header[1:]); err != nil {
			return err
		}
		return writeLine(out, line)
	})
	return cmp.Or(err, out.Flush())
}

// writeLine writes cells that each end with a comma.
func writeLine(out *bufio.Writer, cells []byte) error {
	_, err := out.Write(append(bytes.TrimSuffix(cells, []byte{','}), '\n'))
	return err
}

// appendHeader appends the names of the columns, each followed by a comma.
func (x *Export) appendHeader(b []byte, names []string) []byte {
	for _, name := range names {
		b = append(x.appendText(b, []byte(name)), ',')
	}
	return b
}

// appendRow appends the cells of an entry, each followed by a comma. The columns are sorted, as the fields of a record are.
func (x *Export) appendRow(b []byte, e command.Entry, columns []string) (_ []byte, err error) {
	if b, err = x.appendCell(b, e.Key); err != nil {
		return b, err
	}
	b = append(b, ',')
	x.fields = appendFields(x.fields[:0], e.Value)
	for _, f := range x.fields {
		for len(columns) > 0 && columns[0] != string(f.name) {
			b = append(b, ',')
			columns = columns[1:]
		}
		if len(columns) == 0 { // the field was added after the header was written
			return b, fmt.Errorf("the export is incomplete: %v, and the newer version has a field %q that is not in the header", scan.ErrLost, f.name)
		}
		if b, err = x.appendCell(b, f.value); err != nil {
			return b, err
		}
		b = append(b, ',')
		columns = columns[1:]
	}
	for range columns {
		b = append(b, ',')
	}
	return b, nil
}

// needsQuotes reports whether a cell must be quoted. It follows csv.Writer, but also quotes an empty string, so that
// an import can tell it from a missing field. PostgreSQL would take \. for the end of the data.
func needsQuotes(text []byte) bool {
	for _, c := range text {
		if c == ',' || c == '"' || c == '\r' || c == '\n' {
			return true
		}
	}
	first, _ := utf8.DecodeRune(text)
	return len(text) == 0 || string(text) == `\.` || unicode.IsSpace(first)
}

// appendQuoted appends text as a CSV cell.
func appendQuoted(b, text []byte) []byte {
	if !needsQuotes(text) {
		return append(b, text...)
	}
	b = append(b, '"')
	for _, c := range text {
		if c == '"' {
			b = append(b, c)
		}
		b = append(b, c)
	}
	return append(b, '"')
}

// survey opens the table and finds its columns.
func (x *Export) survey() (t *table, header []string, err error) {
	if t, err = x.open(); err != nil {
		return nil, nil, err
	}
	names := map[string]bool{}
	known := func() []string { return slices.Sorted(maps.Keys(names)) }
	err = t.peek(known, func(e command.Entry) error {
		x.fields = appendFields(x.fields[:0], e.Value)
		for _, f := range x.fields {
			if !names[string(f.name)] { // a lookup does not allocate, but an assignment does
				names[string(f.name)] = true
			}
			if len(names) >= columnsMax {
				return fmt.Errorf("the entries have more than %d different fields; export a deeper path, or use JSON Lines", columnsMax-1)
			}
		}
		return nil
	})
	if err != nil {
		t.close()
		return nil, nil, err
	}
	key := keyColumn
	for names[key] {
		key = "_" + key
	}
	return t, append([]string{key}, slices.Sorted(maps.Keys(names))...), nil
}

// A recordField is the name and the encoded value of a field.
type recordField struct{ name, value []byte }

// appendFields appends the fields of a record, which is a table whose keys are all UTF-8
// strings. Any other value is treated as a single field named by valueColumn.
func appendFields(fields []recordField, value []byte) []recordField {
	r := codec.NewReader(value)
	if r.Peek() != codec.KindMap {
		return append(fields, recordField{valueName, value})
	}
	start := len(fields)
	for range r.MapLen() {
		var name []byte
		if r.Peek() == codec.KindString {
			name = r.Bytes()
		}
		if len(name) == 0 || !utf8.Valid(name) {
			return append(fields[:start], recordField{valueName, value})
		}
		fields = append(fields, recordField{name, r.Raw()})
	}
	return fields
}

var valueName = []byte(valueColumn)

// appendCell appends the cell for a value: a UTF-8 string as spreadsheet-safe text, and any other as JSON.
func (x *Export) appendCell(b, value []byte) (_ []byte, err error) {
	if r := codec.NewReader(value); r.Peek() == codec.KindString {
		if text := r.Bytes(); utf8.Valid(text) {
			return x.appendText(b, text), nil
		}
	}
	x.cell, err = jsonvalue.AppendExact(x.cell[:0], value)
	return appendQuoted(b, x.cell), err
}

// appendText appends a cell, with a leading apostrophe if a spreadsheet would run its text as a formula.
func (x *Export) appendText(b, text []byte) []byte {
	first, _ := utf8.DecodeRune(text)
	isPlain := unicode.IsLetter(first) || unicode.IsDigit(first) // saves a copy
	if isPlain || !needsApostrophe(string(text)) {
		return appendQuoted(b, text)
	}
	x.Apostrophes++
	x.cell = append(append(x.cell[:0], '\''), text...)
	return appendQuoted(b, x.cell)
}
