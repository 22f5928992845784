package scan

import (
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// A node closes its least recently used cursors. To keep its cursor open, an iterator sends
// an empty query. It does so when keepAliveAfter has elapsed or keepAliveCursors other
// cursors have been opened.
const (
	keepAliveAfter   = time.Minute
	keepAliveCursors = 32
)

// An Iterator returns the entries of a table one at a time, including any nested tables in
// full. It keeps one page in memory.
type Iterator struct {
	cursor *Cursor
	first  command.PageQuery
	query  command.PageQuery // the query for the next page
	page   command.TablePage // the current page, without the entries already returned

	index uint64       // see Index
	count int          // number of entries returned
	sum   maphash.Hash // hash of the entries returned
}

// Iterate returns an Iterator that starts with page, the result of c.Page(q).
func (c *Cursor) Iterate(q command.PageQuery, page command.TablePage) *Iterator {
	return &Iterator{cursor: c, first: q, query: q, page: page}
}

// Next returns the next entry. At the end, its Key is nil. An error ends the iteration.
func (it *Iterator) Next() (command.Entry, error) {
	e, err := it.step()
	for try := 1; errors.Is(err, ErrLost) && try < restartsMax; try++ {
		if err = it.resume(); err == nil {
			e, err = it.step()
		}
	}
	if err != nil || e.Key == nil {
		it.page = command.TablePage{}
		it.cursor.Close()
	}
	return e, err
}

func (it *Iterator) step() (e command.Entry, err error) {
	c := it.cursor
	switch {
	case len(it.page.Entries) == 0 && it.page.More:
		it.query.Entries, it.query.Bytes = command.AllEntries, min(4*it.query.Bytes, PageBytes)
		it.page, err = c.Page(it.query)
	case it.page.More && (time.Since(c.usedAt) > keepAliveAfter || lastCursor.Load()-c.usedAfter > keepAliveCursors):
		_, err = c.Page(command.PageQuery{Path: it.query.Path})
	}
	if err != nil || len(it.page.Entries) == 0 {
		return e, err
	}
	if e = it.page.Entries[0]; e.Value == nil {
		if e.Value, err = c.Append(nil, it.query.Path.With(e.Key)); err != nil {
			return command.Entry{}, err
		}
	}
	it.page.Entries = it.page.Entries[1:]
	it.query.Key, it.query.After = e.Key, true
	it.count++
	it.sum.Write(e.Key)
	it.sum.Write(e.Value)
	return e, nil
}

// resume continues the iteration on the latest state after ErrLost. It fails unless the
// table still starts with the entries already returned, so the results never mix two
// versions.
func (it *Iterator) resume() error {
	it.cursor.Close()
	page, err := it.cursor.Page(it.first)
	again := it.cursor.Iterate(it.first, page)
	again.sum.SetSeed(it.sum.Seed())
	for more := true; err == nil && more && again.count < it.count; {
		var e command.Entry
		e, err = again.step()
		more = e.Key != nil
	}
	if err != nil {
		return err
	}
	if again.count != it.count || again.sum.Sum64() != it.sum.Sum64() {
		return fmt.Errorf("%v, and %w", ErrLost, ErrChanged)
	}
	it.query = again.query
	it.page = again.page
	it.index = it.cursor.Index()
	return nil
}

// Index returns 0 unless the iterator lost its cursor and resumed on a newer state. In that
// case, it returns the log index of the newer state.
func (it *Iterator) Index() uint64 { return it.index }

// ErrChanged is returned when an iterator loses its cursor and the entries that it has
// already returned have changed.
var ErrChanged = errors.New("the entries that were already read have since changed")
