package state

import (
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	lua "github.com/yuin/gopher-lua"
)

// omissionFieldsMax is the number of fields above which a row is encoded whole. It bounds the work that adds
// nothing to the encoding.
const omissionFieldsMax = 128

// A RowEncoder encodes the values of a table, one after another. It may leave out some of their fields.
// It is not safe for concurrent use.
type RowEncoder struct {
	encoder encoder
	omitted FieldSet

	layout    *layout // the layout of the last compact row, which most other rows share
	positions []uint8 // the positions of the fields in layout that are not omitted
	items     []item  // the result of keptItems
}

// NewRowEncoder returns an encoder for rows that view can read. It leaves out the named fields of each record,
// which is a table with few entries and without a sequence.
func NewRowEncoder(view *Version, omit []string) *RowEncoder {
	return &RowEncoder{encoder: encoder{view: view}, omitted: NewFieldSet(omit)}
}

// Keep stops the omission of a field.
func (r *RowEncoder) Keep(name string) {
	if r.omitted.names[name] {
		delete(r.omitted.names, name)
		r.layout = nil
	}
}

// Append is like AppendValue with a limit in bytes. It also reports whether it has left out all fields of a record,
// which is then encoded as an empty map.
func (r *RowEncoder) Append(dst []byte, row lua.LValue, bytesMax int) (out []byte, emptied bool, err error) {
	e := &r.encoder
	t, isTable := TableOf(row)
	if !isTable {
		out, err = AppendValue(dst, e.view, row, Limits{Bytes: bytesMax})
		return out, false, err
	}
	e.lim = Limits{Bytes: bytesMax}.orDefault()
	e.start = len(dst)
	e.all = row
	e.sized = false
	e.depth = 0
	if c := t.readAll(e.view); r.mayOmit(c) {
		items := r.keptItems(c)
		emptied = len(items) == 0
		out, err = e.fields(dst, t, items)
	} else {
		out, err = e.table(dst, t)
	}
	out, err = e.finish(out, err)
	return out, emptied && err == nil, err
}

// fields encodes some entries of the top-level value as a map.
func (e *encoder) fields(b []byte, t *Table, items []item) (_ []byte, err error) {
	b = codec.AppendMapLen(b, len(items))
	e.depth++
	for _, it := range items {
		if b, err = e.item(b, t, it); err != nil {
			break
		}
	}
	return b, err
}

func (r *RowEncoder) mayOmit(c *content) bool {
	return len(r.omitted.names) > 0 && c.len() == 0 && 0 < c.count() && c.count() <= omissionFieldsMax
}

// keptItems returns the entries of a record that are not omitted. They are valid until the next call.
func (r *RowEncoder) keptItems(c *content) []item {
	r.items = r.items[:0]
	switch {
	case c.packed:
		c.packedTable().each(0, func(k key, e encoded) bool {
			if !r.omitted.has(k) { // e.value allocates
				r.items = append(r.items, item{k, e.value()})
			}
			return true
		})
	case c.wide:
		c.mapEach(func(k key, v lua.LValue) bool {
			if !r.omitted.has(k) {
				r.items = append(r.items, item{k, v})
			}
			return true
		})
	default:
		keys, vals := c.keys(), c.vals()
		for _, j := range r.keptPositions(c.layout) {
			r.items = append(r.items, item{keys[j], vals[j].value()})
		}
	}
	return r.items
}

// keptPositions returns the positions of the keys of a compact layout that are not omitted.
func (r *RowEncoder) keptPositions(l *layout) []uint8 {
	if l != r.layout {
		r.layout = l
		r.positions = r.positions[:0]
		for j, k := range l.keys() {
			if !r.omitted.has(k) {
				r.positions = append(r.positions, uint8(j))
			}
		}
	}
	return r.positions
}

// Ahead returns an iterator over the entries that next yields from t. If t is large, the iterator fetches the
// entries in groups, and loads the parts that Append will read into the CPU cache.
func (r *RowEncoder) Ahead(t *Table, next func() (key, value lua.LValue, ok bool)) func() (key, value lua.LValue, ok bool) {
	if t.Count(r.encoder.view) < lookaheadMin {
		return next
	}
	a := lookahead{rows: r}
	var keys, values [PrefetchMax]lua.LValue
	taken, size := 0, 0
	ended := false
	return func() (key, value lua.LValue, ok bool) {
		if taken == size {
			taken, size = 0, 0
			for size < PrefetchMax && !ended {
				keys[size], values[size], ok = next()
				ended = !ok
				if ok {
					a.add(keys[size])
					a.add(values[size])
					size++
				}
			}
			a.load(r.encoder.view)
		}
		if size == 0 {
			return lua.LNil, lua.LNil, false
		}
		taken++
		return keys[taken-1], values[taken-1], true
	}
}

// A FieldSet is a set of names that records may have. It is not safe for concurrent use.
type FieldSet struct {
	names   map[string]bool
	longest int     // the length of the longest name
	covered *layout // the last compact layout that Covers has accepted
}

// NewFieldSet returns the set of the given names.
func NewFieldSet(names []string) FieldSet {
	s := FieldSet{names: make(map[string]bool, len(names))}
	for _, name := range names {
		s.names[name] = true
		s.longest = max(s.longest, len(name))
	}
	return s
}

func (s *FieldSet) has(k key) bool { return k.isString() && len(k.s) <= s.longest && s.names[k.s] }

// Covers reports whether a table has entries, and each of its keys is in the set.
func (s *FieldSet) Covers(view *Version, row *Table) bool {
	c := row.readAll(view)
	covers := c.len() == 0 && 0 < c.count() && c.count() <= len(s.names)
	switch {
	case !covers, c.layout == s.covered:
	case c.packed:
		c.packedTable().each(0, func(k key, _ encoded) bool {
			covers = s.has(k)
			return covers
		})
	case c.wide:
		c.mapEach(func(k key, _ lua.LValue) bool {
			covers = s.has(k)
			return covers
		})
	default:
		covers = !slices.ContainsFunc(c.keys(), func(k key) bool { return !s.has(k) })
		if covers {
			s.covered = c.layout
		}
	}
	return covers
}
