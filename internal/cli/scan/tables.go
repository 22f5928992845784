package scan

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// These limit Tables, since an object may use its own fields as a large map.
const (
	tablesMax       = 100
	tablesPagesMax  = 200
	tablesPageBytes = 4 << 10
)

// Peek reads one page of the latest state, without a cursor.
func (s Source) Peek(q command.PageQuery) (command.TablePage, error) {
	r, err := s.Query(command.AppendPageQuery(nil, q), false)
	if err != nil {
		return command.TablePage{}, err
	}
	return command.DecodePage(r.Values)
}

// Tables returns the sorted names of an object's fields that hold tables, and whether it may have more.
func (s Source) Tables(object string) (names []string, more bool, err error) {
	q := command.PageQuery{Object: object, Order: command.Ascending, Key: codec.AppendString(nil, ""), Entries: command.AllEntries, Bytes: tablesPageBytes}
	for range tablesPagesMax {
		page, err := s.Peek(q)
		if err != nil {
			return nil, false, err
		}
		for _, e := range page.Entries {
			if len(names) == tablesMax {
				return names, true, nil
			}
			if key := codec.NewReader(e.Key); key.Peek() == codec.KindString && holdsTable(e) {
				names = append(names, key.String())
			}
			q.Key = e.Key
			q.After = true
		}
		if !page.More {
			return names, false, nil
		}
	}
	return names, true, nil
}

func holdsTable(e command.Entry) bool {
	value := codec.NewReader(e.Value)
	return e.Value == nil || value.Peek() == codec.KindArray || value.Peek() == codec.KindMap
}
