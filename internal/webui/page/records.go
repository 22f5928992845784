package page

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/records"
)

// A page rereads its rows every second, so the cost must not depend on the table's size.
const (
	rowsPerPage = 50
	// queryBytes is the size of one Page query. A nested table that is larger is only counted.
	queryBytes = 32 << 10
	// pageBytesMax ends a page of large values early.
	pageBytesMax = 2 << 20
)

// recordsQuery selects one page of the table at a location.
type recordsQuery struct {
	location
	// The page starts after Key, or ends before it if Backward is set. Without a key, it is
	// the first or the last page.
	Key      string `json:"key"` // see keyText
	Backward bool   `json:"backward"`
	Seek     string `json:"seek"` // a key as the user typed it; the page starts there instead
}

// A recordsPage is one page of a table, or a value that is not a table.
type recordsPage struct {
	Index uint64      `json:"index"`           // log index of the last read
	Value *wholeValue `json:"value,omitempty"` // set if it is not a table
	// Expires is the field of that name in the row that leads here.
	Expires float64 `json:"expires,omitempty"`
	Size    int     `json:"size"` // entries in the whole table
	grid
	Earlier bool `json:"earlier"` // there are entries before this page
	Later   bool `json:"later"`
}

// A tableReader reads the table at a path. It opens no cursor: each query sees the newest
// state, and an idle page retains nothing on the node.
type tableReader struct {
	timeline *timeline
	object   string
	path     command.Path
	index    uint64 // log index of the last read
	// enough is when to end a page early. Large values need a query each, which on a slow link
	// would exceed the timeout.
	enough time.Time
}

func (c *Console) tableReader(object string, path command.Path) *tableReader {
	return &tableReader{timeline: c.timeline, object: object, path: path, enough: time.Now().Add(c.lookTimeout / 2)}
}

func (c *Console) records(ctx context.Context, q recordsQuery) (recordsPage, error) {
	path, err := q.keys()
	if err != nil {
		return recordsPage{}, err
	}
	out, err := c.tableReader(q.Object, path).records(ctx, q)
	if client.CodeOf(err) == client.CodeOverloaded && c.mayReadAll() {
		err = explainMigration(ctx, c.client, q.Object, err)
	}
	if err != nil {
		return recordsPage{}, err
	}
	hidden, err := c.presentBuiltIn(ctx, q.Object, path, &out.grid)
	if err != nil {
		return recordsPage{}, err
	}
	out.Size -= hidden
	if len(path) != 2 {
		return out, c.addExpiries(ctx, q.Object, path, out.Rows)
	}
	parent := []row{{key: keyOf(path[1])}}
	err = c.addExpiries(ctx, q.Object, path[:1], parent)
	out.Expires = parent[0].Expires
	return out, err
}

func (r *tableReader) records(ctx context.Context, q recordsQuery) (recordsPage, error) {
	head, err := r.query(ctx, command.PageQuery{Order: command.Ascending})
	if err != nil {
		return recordsPage{}, err
	}
	if head.Scalar != nil {
		return recordsPage{Index: r.index, Value: wholeValueOf(head.Scalar)}, nil
	}
	entries, err := r.page(ctx, q)
	if err != nil {
		return recordsPage{}, err
	}
	out := recordsPage{Size: head.Size, grid: gridOf(entries, len(r.path) > 0, "")}
	if len(entries) > 0 {
		if out.Earlier, err = r.continues(ctx, entries[0].Key, command.Descending); err != nil {
			return recordsPage{}, err
		}
		out.Later, err = r.continues(ctx, entries[len(entries)-1].Key, command.Ascending)
	}
	out.Index = r.index
	return out, err
}

// page returns the entries that q selects, in ascending order.
func (r *tableReader) page(ctx context.Context, q recordsQuery) (entries []entry, err error) {
	if q.Seek != "" {
		return r.seek(ctx, q.Seek)
	}
	var from []byte
	if q.Key != "" {
		if from, err = parseKey(q.Key); err != nil {
			return nil, err
		}
	}
	if !q.Backward {
		return r.entries(ctx, command.PageQuery{Order: command.Ascending, Key: from, After: true})
	}
	entries, err = r.entries(ctx, command.PageQuery{Order: command.Descending, Key: from, After: true})
	slices.Reverse(entries)
	return entries, err
}

// seek returns the entries from a typed key onwards. Digits mean a number if a numeric key
// follows, and otherwise a string. Quotes force a string.
func (r *tableReader) seek(ctx context.Context, text string) ([]entry, error) {
	if n, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(n) {
		entries, err := r.entries(ctx, command.PageQuery{Order: command.Ascending, Key: codec.AppendNumber(nil, n)})
		if err != nil || (len(entries) > 0 && kindOf(entries[0].Key) == kindNumber) {
			return entries, err
		}
	}
	if quoted, ok := strings.CutPrefix(text, `"`); ok {
		text = strings.TrimSuffix(quoted, `"`)
	}
	return r.entries(ctx, command.PageQuery{Order: command.Ascending, Key: codec.AppendString(nil, text)})
}

// entries reads one page. That takes several queries if values are large.
func (r *tableReader) entries(ctx context.Context, q command.PageQuery) (entries []entry, err error) {
	for size := 0; len(entries) < rowsPerPage && size < pageBytesMax; {
		q.Entries = rowsPerPage - len(entries)
		p, err := r.query(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, e := range p.Entries {
			next := entry{Entry: e}
			if e.Value == nil {
				outline, err := r.outlineAt(ctx, e.Key)
				if err != nil {
					return nil, err
				}
				next.size = outline.Size
				next.fields = outline.Fields
				size += outline.ReadBytes
			}
			entries = append(entries, next)
			size += len(e.Key) + len(e.Value)
		}
		if !p.More || len(p.Entries) == 0 || time.Now().After(r.enough) {
			break
		}
		q.Key, q.After = entries[len(entries)-1].Key, true
	}
	return entries, nil
}

// outlineAt reads the outline of a nested table. An object's own fields are not shown as records, so they only get a size.
func (r *tableReader) outlineAt(ctx context.Context, key []byte) (records.Outline, error) {
	wantsMore := func() bool { return len(r.path) > 0 && time.Now().Before(r.enough) }
	return records.ReadOutline(func(q command.PageQuery) (command.TablePage, error) {
		nested := *r
		nested.path = q.Path
		return nested.query(ctx, q)
	}, r.path.With(key), wantsMore)
}

// continues reports whether any entry follows key in the given order.
func (r *tableReader) continues(ctx context.Context, key []byte, order command.Order) (bool, error) {
	p, err := r.query(ctx, command.PageQuery{Order: order, Key: key, After: true})
	return p.More, err
}

// query runs one stale read, which works without a quorum. It does not retry, as Exec would
// for as long as the object is migrating: the page shows the error and polls again.
func (r *tableReader) query(ctx context.Context, q command.PageQuery) (command.TablePage, error) {
	q.Object = r.object
	q.Path = r.path
	q.Bytes = queryBytes
	res, err := r.timeline.queryOnce(ctx, command.AppendPageQuery(nil, q))
	if err != nil {
		return command.TablePage{}, err
	}
	r.index = res.Index
	return command.DecodePage(res.Values)
}

// explainMigration replaces err with the progress of the object's migration, if it has one.
func explainMigration(ctx context.Context, c *client.Client, object string, err error) error {
	list, _ := c.Migrations(ctx) // on failure, err says enough
	for _, m := range list.Migrations {
		switch {
		case m.Object != object:
		case m.Error != "":
			return fmt.Errorf("%s is unavailable: its migration to version %d halted in step %d: %s", object, m.To, m.Steps+1, m.Error)
		default:
			return fmt.Errorf("%s is unavailable until its migration to version %d has finished; it is at step %d", object, m.To, m.Steps+1)
		}
	}
	return err
}
