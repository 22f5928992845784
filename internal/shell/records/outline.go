package records

import (
	"bytes"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// These limit what ReadOutline reads of one record.
const (
	fieldsMax      = 256
	fieldsBytesMax = 1 << 20
	// outlineQueriesMax limits the round trips. Each nested table that is large takes up to two.
	outlineQueriesMax = 16
	// fieldBytesMax limits the value of a Field, and is the size of a query.
	fieldBytesMax = 2 << 10
)

// A Field is an entry of a record that is too large to read whole.
type Field struct {
	command.Entry     // its Value is nil for a large table, and only the beginning of a long string
	Size          int // the entries of such a table
}

// An Outline stands for a table that is too large to read whole.
type Outline struct {
	Size int // its entries
	// Fields may lack the last ones of a record. A list has none, and neither has a table with too many keys for a record.
	Fields    []Field
	ReadBytes int // what it took to read them
}

// ReadOutline reads the outline of the table at a path. It reads its size, and then fields while wantsMore returns true.
func ReadOutline(query func(command.PageQuery) (command.TablePage, error), path command.Path, wantsMore func() bool) (Outline, error) {
	head, err := query(command.PageQuery{Path: path})
	o := Outline{Size: head.Size}
	if err != nil || head.Length > 0 || head.Size > fieldsMax {
		return o, err
	}
	queries := 1
	mayQuery := func() bool {
		queries++
		return queries <= outlineQueriesMax && wantsMore()
	}
	q := command.PageQuery{Path: path, Order: command.Ascending, Entries: fieldsMax, Bytes: fieldBytesMax}
	for len(o.Fields) < o.Size && o.ReadBytes < fieldsBytesMax && mayQuery() {
		page, err := query(q)
		if err != nil {
			return o, err
		}
		for _, e := range page.Entries {
			o.ReadBytes += len(e.Key) + len(e.Value)
			f := Field{Key: bytes.Clone(e.Key), Value: shortened(e.Value)}
			if f.Value == nil {
				if !mayQuery() {
					return o, nil
				}
				nested, err := query(command.PageQuery{Path: path.With(e.Key)})
				if err != nil {
					return o, err
				}
				f.Size = nested.Size
			}
			o.Fields = append(o.Fields, f)
			q.Key = f.Key
			q.After = true
		}
		if !page.More || len(page.Entries) == 0 {
			break
		}
	}
	return o, nil
}

// shortened returns a value as a Field has it. It copies, or the field would retain its page.
func shortened(value []byte) []byte {
	if len(value) <= fieldBytesMax {
		return bytes.Clone(value)
	}
	r := codec.NewReader(value)
	if kind := r.Peek(); kind == codec.KindArray || kind == codec.KindMap {
		return nil
	}
	text := r.String()
	return codec.AppendString(nil, text[:min(len(text), fieldBytesMax)])
}

func fieldBytes(fields []Field) (n int) {
	for _, f := range fields {
		n += len(f.Key) + len(f.Value)
	}
	return n
}
