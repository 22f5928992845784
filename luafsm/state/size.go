package state

import (
	"fmt"
	"io"

	"github.com/syncsh/syncsh/internal/codec"
	lua "github.com/yuin/gopher-lua"
)

// A state's size depends only on its content, so replicas agree on it regardless of
// architecture, build or history. It approximates typical memory use as TableBytes per
// table, plus EntryBytes per entry, plus the length of every string key and value.
const (
	TableBytes = 128
	EntryBytes = 64
)

// Size returns the size of the state after the last Commit or Rollback.
func (s *Store) Size() int64 { return s.sum.bytes }

// Size returns the size of a table in the state, including nested tables, after the last
// Commit. Only the writer may call it.
func (t *Table) Size() int64 { return TableBytes + t.h.sum.bytes }

// Measure reads a dump in constant memory. It calls yield for each entry of each section,
// with two sizes: the entry's contribution to the section's Size, and the size of its value
// alone. Measure verifies neither the key order nor the digest.
func Measure(dump io.Reader, yield func(section string, k lua.LValue, entry, value int64)) error {
	if err := readDumpHead(dump); err != nil {
		return err
	}
	rs := &restorer{r: dump}
	for {
		if err := rs.fill(); err != nil || rs.ended {
			return err
		}
		name, err := rs.d.String()
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDump, err)
		}
		if _, err := rs.measureTable(0, func(k lua.LValue, entry, value int64) { yield(name, k, entry, value) }); err != nil {
			return err
		}
	}
}

// measureTable returns the size of the next table in the dump. If yield is not nil, it is
// called for each of the table's entries.
func (rs *restorer) measureTable(depth int, yield func(k lua.LValue, entry, value int64)) (int64, error) {
	if depth > DepthMax {
		return 0, fmt.Errorf("%w: %w", ErrDump, ErrDepth)
	}
	n, m, err := rs.tableHead(&Table{}) // a dummy table receives the form, which has no size
	size := int64(TableBytes)
	for i := uint64(0); err == nil && (i < n || i-n < m); i++ {
		k, entry, value := number(float64(i+1)), int64(EntryBytes), int64(0)
		if i >= n {
			var text int64
			if k, text, err = rs.measureValue(depth); err != nil {
				break
			}
			entry += text
		}
		_, value, err = rs.measureValue(depth)
		if size += entry + value; yield != nil && err == nil {
			yield(k, entry+value, value)
		}
	}
	return size, err
}

// measureValue returns the next key or value (LNil for a table) and its size.
func (rs *restorer) measureValue(depth int) (lua.LValue, int64, error) {
	if err := rs.fill(); err != nil {
		return nil, 0, err
	}
	if rs.d.Peek() == codec.KindArray {
		size, err := rs.measureTable(depth+1, nil)
		return lua.LNil, size, err
	}
	v, err := decodeScalar(&rs.d)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: value: %w", ErrDump, err)
	}
	s, _ := v.(lua.LString)
	return v, int64(len(s)), nil
}
