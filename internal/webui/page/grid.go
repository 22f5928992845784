package page

import (
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

const (
	// columnsMax is the most fields that get a column each. Tables with more are not records.
	columnsMax = 24
	// cellBytesMax limits the text of a cell, and valueBytesMax that of a value shown alone.
	cellBytesMax  = 200
	valueBytesMax = 256 << 10
)

// An entry is a row as it was read. Its Value is nil for a table that was too large to read.
type entry struct {
	command.Entry
	size int // entries of that table
}

// A grid is a list of entries, laid out for display.
type grid struct {
	Columns []key `json:"columns"` // the records' fields; without any, each row has one cell, its value
	Rows    []row `json:"rows"`
}

type row struct {
	key
	// Cells has a cell per column, which is nil if the record lacks the field. A row that is
	// not a record has Value instead.
	Cells []*cell `json:"cells,omitempty"`
	Value *cell   `json:"value,omitempty"`
}

type key struct {
	Key   []byte `json:"key"`
	Label string `json:"label"`
}

// A cell is a value in Lua notation.
type cell struct {
	Text    string    `json:"text"` // empty for a table that was too large to read
	Kind    valueKind `json:"kind"`
	Size    int       `json:"size"` // entries of a table
	Clipped bool      `json:"clipped,omitempty"`
}

type valueKind string

const (
	kindNumber valueKind = "number"
	kindString valueKind = "string"
	kindTable  valueKind = "table"
	kindOther  valueKind = "other" // a boolean or nil
)

func kindOf(encoded []byte) valueKind {
	switch r := codec.NewReader(encoded); r.Peek() {
	case codec.KindInt, codec.KindFloat:
		return kindNumber
	case codec.KindArray, codec.KindMap:
		return kindTable
	case codec.KindBool, codec.KindNil:
		return kindOther
	}
	return kindString
}

// gridOf lays out entries. If asRecords is set, the fields that their values share become columns.
func gridOf(entries []entry, asRecords bool) grid {
	g := grid{Columns: []key{}, Rows: make([]row, len(entries))}
	fields := make([]map[string][]byte, len(entries))
	if asRecords {
		for i, e := range entries {
			fields[i] = fieldsOf(e.Value)
		}
		g.Columns = columnsOf(fields)
	}
	for i, e := range entries {
		r := row{key: keyOf(e.Key)}
		switch {
		case e.Value == nil:
			r.Value = &cell{Kind: kindTable, Size: e.size, Clipped: true}
		case len(g.Columns) == 0 || len(fields[i]) == 0:
			value := cellOf(e.Value, cellBytesMax)
			r.Value = &value
		default:
			r.Cells = make([]*cell, len(g.Columns))
			for j, column := range g.Columns {
				if encoded, ok := fields[i][string(column.Key)]; ok {
					value := cellOf(encoded, cellBytesMax)
					r.Cells[j] = &value
				}
			}
		}
		g.Rows[i] = r
	}
	return g
}

// fieldsOf returns the values of a map by their encoded keys, or nil for any other value.
func fieldsOf(encoded []byte) map[string][]byte {
	r := codec.NewReader(encoded)
	if len(encoded) == 0 || r.Peek() != codec.KindMap {
		return nil
	}
	fields := map[string][]byte{}
	for range r.MapLen() {
		name := string(r.Raw())
		fields[name] = r.Raw()
	}
	return fields
}

// columnsOf returns all fields of the records, or none if there are too many or the records don't
// share them. Either way, no field is left out.
func columnsOf(records []map[string][]byte) []key {
	all := map[string]int{} // the number of records that have each field
	for _, fields := range records {
		for name := range fields {
			all[name]++
		}
		if len(all) > columnsMax {
			return []key{}
		}
	}
	if !shareFields(records, all) {
		return []key{}
	}
	columns := []key{}
	for name := range all {
		columns = append(columns, keyOf([]byte(name)))
	}
	slices.SortFunc(columns, func(a, b key) int { return strings.Compare(a.Label+string(a.Key), b.Label+string(b.Key)) })
	return columns
}

// shareFields tells records from collections, such as each user's bookings by id. Most records have
// some field in common. A single one has a field that is not a table.
func shareFields(records []map[string][]byte, counts map[string]int) bool {
	records = slices.DeleteFunc(slices.Clone(records), func(fields map[string][]byte) bool { return len(fields) == 0 })
	if len(records) == 1 {
		return slices.ContainsFunc(slices.Collect(maps.Values(records[0])), func(value []byte) bool { return kindOf(value) != kindTable })
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(counts)), func(n int) bool { return 2*n > len(records) })
}

// keyOf labels a key. A string loses its quotes, unless it could then be mistaken for another key.
func keyOf(encoded []byte) key {
	c := cellOf(encoded, cellBytesMax)
	if c.Kind == kindString && !c.Clipped {
		bare := c.Text[1 : len(c.Text)-1]
		first, _ := utf8.DecodeRuneInString(bare)
		if (unicode.IsLetter(first) || first == '_') && bare != "true" && bare != "false" && !strings.ContainsAny(bare, `\ `) {
			return key{encoded, bare}
		}
	}
	return key{encoded, c.Text}
}

func cellOf(encoded []byte, bytesMax int) cell {
	text, whole := shell.ValueText(encoded, bytesMax)
	c := cell{Text: tty.Harmless(text), Kind: kindOf(encoded), Clipped: !whole}
	switch r := codec.NewReader(encoded); r.Peek() {
	case codec.KindArray:
		c.Size = r.Len()
	case codec.KindMap:
		c.Size = r.MapLen()
	}
	return c
}
