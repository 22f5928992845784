package records

// This file searches a table in the cluster. While few records match, it reads only the fields that the criteria
// name, and then asks for the rest of the matches that it keeps.

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

const (
	// wantedShare is the number of records per wanted match below which reading them all whole is cheaper.
	wantedShare = 4
	// sampledRecords is how many records of a page show the fields that the next page can do without.
	sampledRecords = 16
)

var (
	// errSatisfied ends a scan early.
	errSatisfied   = errors.New("the search has all its matches")
	errLargeRecord = errors.New("the record is too large to search")
)

// A scanner adds the entries of one table to a Search.
type scanner struct {
	*Search
	cursor *scan.Cursor
	path   command.Path

	unneeded     []string // some fields that no expression names
	wanted       int      // the matches of the current page that were worth keeping
	pending      []Match  // those of them that are counted, but whose whole records are still to be read
	pendingBytes int
}

// Scan searches the table at a path, of which page is the first page for scan.All. It holds one page at a time.
func (s *Search) Scan(ctx context.Context, c *scan.Cursor, path command.Path, page command.TablePage) error {
	sc := &scanner{Search: s, cursor: c, path: path}
	err := c.Pages(path, page, func(page command.TablePage) ([]string, error) {
		if err := sc.addPage(ctx, page); err != nil {
			return nil, err
		}
		if sc.wanted*wantedShare > len(page.Entries) || s.usesValue() {
			return nil, nil
		}
		sc.learnFields(page.Entries)
		return sc.unneeded, nil
	})
	if errors.Is(err, errSatisfied) {
		return nil
	}
	return err
}

func (sc *scanner) addPage(ctx context.Context, page command.TablePage) error {
	sc.wanted = 0
	for _, e := range page.Entries {
		var err error
		if page.Partial {
			err = sc.addPartial(e)
		} else {
			err = sc.addWhole(e)
		}
		if err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if sc.IsSatisfied() {
			break
		}
	}
	if err := sc.keepPending(); err != nil || !sc.IsSatisfied() {
		return err
	}
	return errSatisfied
}

// learnFields adds to sc.unneeded. It takes a sample, because a field that it misses only costs time.
func (sc *scanner) learnFields(entries []command.Entry) {
	needed := sc.fields()
	for i := 0; i < len(entries); i += len(entries)/sampledRecords + 1 {
		r := codec.NewReader(entries[i].Value)
		if r.Peek() != codec.KindMap {
			continue
		}
		for range r.MapLen() {
			key := codec.NewReader(r.Raw())
			r.Raw()
			if key.Peek() != codec.KindString || len(sc.unneeded) == command.OmitMax {
				continue
			}
			name := key.String()
			isNeeded := slices.ContainsFunc(needed, func(f recordField) bool { return f.name == name })
			if !isNeeded && len(name) <= command.OmitBytesMax && !slices.Contains(sc.unneeded, name) {
				sc.unneeded = append(sc.unneeded, name)
			}
		}
	}
}

func (sc *scanner) addWhole(e command.Entry) error {
	if e.Value == nil {
		return sc.addLarge(e.Key)
	}
	if sc.add(Match{Entry: e}, e.Value) {
		sc.wanted++
	}
	return nil
}

// addPartial searches a record that may lack the unneeded fields.
func (sc *scanner) addPartial(e command.Entry) error {
	m := Match{Key: e.Key}
	wanted, decided := false, false
	if e.Value != nil {
		wanted, decided = sc.judgePartial(&m, e.Value)
	}
	if !decided {
		if err := sc.keepPending(); err != nil { // they come first
			return err
		}
		return sc.cursor.Whole(sc.path, [][]byte{e.Key}, sc.addWhole)
	}
	if !wanted {
		return nil
	}
	sc.wanted++
	sc.pending = append(sc.pending, m)
	sc.pendingBytes += m.bytes()
	if len(sc.pending) == command.KeysMax || sc.pendingBytes >= scan.PageBytes {
		return sc.keepPending()
	}
	return nil
}

// judgePartial counts a record, and reports whether it is a match worth keeping. It decides nothing if an expression
// exceeds its budget, since that grows with the whole record.
func (s *Search) judgePartial(m *Match, record []byte) (wanted, decided bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	matches, err := s.evaluate(m, record)
	if failed, ok := errors.AsType[recordError](err); ok && failed.overspent {
		return false, false
	}
	s.count(m.Key, matches, err)
	return matches && s.wants(m), true
}

// keepPending reads the records of the pending matches, and keeps them.
func (sc *scanner) keepPending() error {
	pending := sc.pending
	sc.pending = sc.pending[:0]
	sc.pendingBytes = 0
	keys := make([][]byte, len(pending))
	for i, m := range pending {
		keys[i] = m.Key
	}
	return sc.cursor.Whole(sc.path, keys, func(e command.Entry) error {
		m := &pending[0]
		pending = pending[1:]
		m.Value = e.Value
		if e.Value == nil {
			if err := sc.describeLarge(m); err != nil {
				return err
			}
		}
		sc.mu.Lock()
		defer sc.mu.Unlock()
		if sc.wants(m) {
			sc.keep(m)
		}
		return nil
	})
}

// describeLarge fills in what a match has instead of its value.
func (sc *scanner) describeLarge(m *Match) error {
	o, err := ReadOutline(sc.cursor.Page, sc.path.With(m.Key), func() bool { return sc.ReadsFields })
	m.Size = o.Size
	m.Fields = o.Fields
	return err
}

// addLarge searches a record that is larger than a page, by reading only the fields that are needed.
func (sc *scanner) addLarge(key []byte) error {
	m := Match{Key: key}
	if err := sc.describeLarge(&m); err != nil {
		return err
	}
	if sc.usesValue() {
		sc.fail(key, errLargeRecord)
		return nil
	}
	var needed []byte
	count := 0
	for _, f := range sc.fields() {
		page, err := sc.cursor.Page(scan.All(sc.path.With(key).With(f.key)))
		switch {
		case err != nil:
			return err
		case page.More || len(needed) > scan.PageBytes:
			sc.fail(key, errLargeRecord)
			return nil
		case bytes.Equal(page.Scalar, codec.AppendNil(nil)):
			continue
		}
		needed, _ = sc.cursor.AppendFrom(append(needed, f.key...), nil, page) // the page is complete, so this sends no query
		count++
	}
	sc.add(m, append(codec.AppendMapLen(nil, count), needed...))
	return nil
}

func (s *Search) usesValue() bool {
	return slices.ContainsFunc(s.expressions(), func(e *recordExpr) bool { return e.usesValue })
}

// fields returns the fields that the expressions name.
func (s *Search) fields() (fields []recordField) {
	for _, e := range s.expressions() {
		fields = append(fields, e.fields...)
	}
	return fields
}
