package importexport

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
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
	cells, position := make([]string, len(header)), map[string]int{}
	for i, name := range header {
		cells[i], position[name] = quote(x.inert(name)), i
	}
	if err := writeRow(out, cells); err != nil {
		return err
	}
	err = x.each(t, func(e command.Entry) (err error) {
		clear(cells)
		if cells[0], err = x.cellOf(e.Key); err != nil {
			return err
		}
		for name, value := range fieldsOf(e.Value) {
			i := position[string(name)]
			if i == 0 { // the field was added after the header was written
				return fmt.Errorf("the export is incomplete: %v, and the newer version has a field %q that is not in the header", scan.ErrLost, name)
			}
			if cells[i], err = x.cellOf(value); err != nil {
				return err
			}
		}
		return writeRow(out, cells)
	})
	return cmp.Or(err, out.Flush())
}

func writeRow(out *bufio.Writer, cells []string) error {
	_, err := out.WriteString(strings.Join(cells, ",") + "\n")
	return err
}

// quote returns text as a CSV cell. It follows csv.Writer, but also quotes an empty string, so that
// an import can tell it from a missing field. PostgreSQL would take \. for the end of the data.
func quote(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	if text == "" || text == `\.` || unicode.IsSpace(first) || strings.ContainsAny(text, ",\"\r\n") {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// survey opens the table and finds its columns.
func (x *Export) survey() (t *table, header []string, err error) {
	if t, err = x.open(); err != nil {
		return nil, nil, err
	}
	names := map[string]bool{}
	err = t.peek(func(e command.Entry) error {
		for name := range fieldsOf(e.Value) {
			if !names[string(name)] { // a lookup does not allocate, but an assignment does
				names[string(name)] = true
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

// fieldsOf iterates over the fields of a record, which is a table whose keys are all UTF-8
// strings. Any other value is treated as a single field named by valueColumn.
func fieldsOf(value []byte) func(yield func(name, value []byte) bool) {
	return func(yield func(name, value []byte) bool) {
		if !isRecord(value) {
			yield([]byte(valueColumn), value)
			return
		}
		r := codec.NewReader(value)
		for range r.MapLen() {
			if !yield(r.Bytes(), r.Raw()) {
				return
			}
		}
	}
}

func isRecord(value []byte) bool {
	r := codec.NewReader(value)
	if r.Peek() != codec.KindMap {
		return false
	}
	for range r.MapLen() {
		if r.Peek() != codec.KindString {
			return false
		}
		if name := r.Bytes(); len(name) == 0 || !utf8.Valid(name) {
			return false
		}
		r.Raw()
	}
	return true
}

// cellOf returns the cell for a value: a UTF-8 string as spreadsheet-safe text, and any other as JSON.
func (x *Export) cellOf(value []byte) (string, error) {
	if r := codec.NewReader(value); r.Peek() == codec.KindString {
		if text := r.String(); utf8.ValidString(text) {
			return quote(x.inert(text)), nil
		}
	}
	text, err := jsonvalue.AppendExact(nil, value)
	return quote(string(text)), err
}

// inert adds a leading apostrophe to text that a spreadsheet would run as a formula.
func (x *Export) inert(text string) string {
	if !needsApostrophe(text) {
		return text
	}
	x.Apostrophes++
	return "'" + text
}
