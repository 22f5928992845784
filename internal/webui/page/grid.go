package page

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

const (
	// columnsMax is the most fields that get a column each. A row counts its other fields.
	columnsMax = 64
	// cellBytesMax limits the text of a cell.
	cellBytesMax = 200
)

// An entry is a row as it was read. Its Value is nil for a table that was too large to read.
type entry struct {
	command.Entry
	size   int             // entries of that table
	fields []records.Field // of that table, if it is a record
}

// fieldValues is like fieldsOf, but also for a large record. A field that was too large to read is nil.
func (e entry) fieldValues() map[string][]byte {
	if e.Value != nil {
		return fieldsOf(e.Value)
	}
	values := map[string][]byte{}
	for _, f := range e.fields {
		values[string(f.Key)] = f.Value
	}
	return values
}

// largeField returns the cell for a field that was too large to read.
func (e entry) largeField(key []byte) *cell {
	at := slices.IndexFunc(e.fields, func(f records.Field) bool { return bytes.Equal(f.Key, key) })
	return &cell{Kind: kindTable, Size: e.fields[at].Size, Clipped: true}
}

// A grid is a list of entries, laid out for display.
type grid struct {
	Columns []column `json:"columns"` // the records' fields; without any, each row has one cell, its value
	Rows    []row    `json:"rows"`
}

type row struct {
	key
	// Cells has a cell per column, which is nil if the record lacks the field. A row that is
	// not a record has Value instead.
	Cells []*cell `json:"cells,omitempty"`
	Value *cell   `json:"value,omitempty"`
	// Others is the number of the record's fields that have no column.
	Others int `json:"others,omitempty"`
	// Expires is when a key of a kv expires, in Unix milliseconds, or 0.
	Expires float64 `json:"expires,omitempty"`
}

type column struct {
	key
	Sort string `json:"sort"` // the expression that sorts by this column
}

type key struct {
	Key   string `json:"key"`   // see keyText
	Label string `json:"label"` // the beginning of Key

	encoded []byte
}

// A cell is a value in Lua notation.
type cell struct {
	Text    string    `json:"text"` // empty for a table that was too large to read
	Kind    valueKind `json:"kind"`
	Size    int       `json:"size"` // entries of a table
	Clipped bool      `json:"clipped,omitempty"`
	Time    float64   `json:"time,omitempty"` // in Unix milliseconds, if the number is known to be a time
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

// numberOf returns 0 for anything but a finite number.
func numberOf(encoded []byte) float64 {
	r := codec.NewReader(encoded)
	if n := r.Number(); r.Err() == nil && !math.IsNaN(n) && !math.IsInf(n, 0) {
		return n
	}
	return 0
}

// gridOf lays out entries. If asRecords is set, the fields that their values share become columns.
// sort is the expression that they are sorted by, if any.
func gridOf(entries []entry, asRecords bool, sort string) grid {
	g := grid{Columns: []column{}, Rows: make([]row, len(entries))}
	fields := make([]map[string][]byte, len(entries))
	if asRecords && isCollection(entries) {
		for i, e := range entries {
			fields[i] = e.fieldValues()
		}
		g.Columns = columnsOf(fields, sort)
	}
	for i, e := range entries {
		r := row{key: keyOf(e.Key)}
		hasCells := len(g.Columns) > 0 && len(fields[i]) > 0
		switch {
		case !hasCells && e.Value == nil:
			r.Value = &cell{Kind: kindTable, Size: e.size, Clipped: true}
		case !hasCells:
			value := cellOf(e.Value, cellBytesMax)
			r.Value = &value
		default:
			r.Cells = make([]*cell, len(g.Columns))
			r.Others = max(len(fields[i]), e.size)
			for j, column := range g.Columns {
				switch encoded, ok := fields[i][string(column.encoded)]; {
				case !ok:
					continue
				case encoded == nil:
					r.Cells[j] = e.largeField(column.encoded)
				default:
					r.Cells[j] = new(cellOf(encoded, cellBytesMax))
				}
				r.Others--
			}
		}
		g.Rows[i] = r
	}
	return g
}

// isCollection tells a collection of records from one record, whose nested tables stand beside plain values and lists.
// A collection may have a few of those too, such as a count. Beside an id, it takes more records to outweigh them.
func isCollection(entries []entry) bool {
	var records, others int
	for _, e := range entries {
		r := codec.NewReader(e.Value)
		switch {
		case kindOf(e.Key) != kindString: // it is no record's field
			return true
		case e.Value == nil: // too large to tell
			records++
		case r.Peek() == codec.KindMap:
			records++
		case r.Peek() != codec.KindArray || r.Len() > 0: // an empty table may be a record
			others++
		}
	}
	if slices.ContainsFunc(entries, func(e entry) bool { return isID(e.Entry) }) {
		return records > 2*others
	}
	return records > others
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

// columnsOf returns the fields of the records, or none if the records don't share them. If there are too many,
// it keeps the most common ones, and the one that they are sorted by.
func columnsOf(records []map[string][]byte, sort string) []column {
	all := map[string]int{} // the number of records that have each field
	for _, fields := range records {
		for name := range fields {
			all[name]++
		}
	}
	if !shareFields(records, all) {
		return []column{}
	}
	columns := []column{}
	for name := range all {
		c := columnOf([]byte(name))
		if c.Sort == sort {
			all[name] = math.MaxInt
		}
		columns = append(columns, c)
	}
	slices.SortFunc(columns, func(a, b column) int {
		return cmp.Or(cmp.Compare(all[string(b.encoded)], all[string(a.encoded)]), strings.Compare(a.Key, b.Key))
	})
	columns = columns[:min(len(columns), columnsMax)]
	slices.SortFunc(columns, func(a, b column) int { return strings.Compare(a.Key, b.Key) })
	return columns
}

func columnOf(encoded []byte) column {
	name, isName := strings.CutPrefix(indexOf(encoded), ".")
	if isName && name != "KEY" && name != "VALUE" {
		return column{keyOf(encoded), name}
	}
	return column{keyOf(encoded), "VALUE" + indexOf(encoded)}
}

// shareFields tells records from collections, such as each user's bookings by id. Most records have
// some field in common. A single one has a field that is not a table.
func shareFields(records []map[string][]byte, counts map[string]int) bool {
	records = slices.DeleteFunc(slices.Clone(records), func(fields map[string][]byte) bool { return len(fields) == 0 })
	if len(records) == 1 {
		return slices.ContainsFunc(slices.Collect(maps.Values(records[0])), func(value []byte) bool { return value != nil && kindOf(value) != kindTable })
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(counts)), func(n int) bool { return 2*n > len(records) })
}

func keyOf(encoded []byte) key {
	text := keyText(encoded)
	if len(text) > cellBytesMax {
		return key{text, strings.ToValidUTF8(text[:cellBytesMax], "") + "...", encoded}
	}
	return key{text, text, encoded}
}

func cellOf(encoded []byte, bytesMax int) cell {
	text, whole := luatext.ValueText(encoded, bytesMax)
	c := cell{Text: tty.Harmless(text), Kind: kindOf(encoded), Clipped: !whole}
	switch r := codec.NewReader(encoded); r.Peek() {
	case codec.KindArray:
		c.Size = r.Len()
	case codec.KindMap:
		c.Size = r.MapLen()
	}
	return c
}
