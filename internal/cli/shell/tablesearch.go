package shell

import (
	"cmp"
	"context"
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
)

// tableSearchBytesMax bounds the matches that .table keeps for a terminal.
const tableSearchBytesMax = 64 << 20

// newTableSearch returns a search for .table. If firstOnly is set, it keeps what a terminal shows at first.
func newTableSearch(ctx context.Context, c clauses, firstOnly bool) (*Search, error) {
	if firstOnly {
		return newSearch(ctx, c, min(cmp.Or(c.limit, limitMax), tableRowsMax), tableSearchBytesMax)
	}
	return newSearch(ctx, c, c.limit, math.MaxInt)
}

// searchValue lists the entries of an expression's value that the clauses choose.
func (s *Session) searchValue(t *task, v lua.LValue, isRange bool, chosen selection) (listing, error) {
	if f := fieldIn(v); f != nil {
		return s.searchField(t.thread, f, chosen.clauses, s.conf.Pretty != nil && !s.JSON.Load())
	}
	search, err := newTableSearch(t.ctx, chosen.clauses, false)
	if err != nil {
		return listing{}, err
	}
	if isRange {
		err = eachOfRange(t.thread, v, func(r row) bool {
			search.addRow(t.ctx, r)
			return !search.isSatisfied()
		})
	} else {
		// Only a field turns a list of pairs into records. KEY and VALUE also fit a list of points.
		var list listing
		list, err = s.listValue(v, selection{columns: chosen.columns, star: chosen.star || search.namesFields()})
		for _, r := range list.rows {
			if search.isSatisfied() {
				break
			}
			search.addRow(t.ctx, r)
		}
	}
	if err = cmp.Or(err, t.ctx.Err()); err != nil {
		return listing{}, err
	}
	return search.list(search.Result())
}

func (s *Search) addRow(ctx context.Context, r row) {
	key := encodeKey(r.key)
	value, err := encoder{anyTable: true, guard: textGuard(ctx, r.value)}.value(nil, r.value, valueHeading, 0)
	if err != nil {
		s.fail(key, err)
		return
	}
	s.add(Match{Entry: command.Entry{Key: key, Value: value}}, value)
}

// searchField searches a large table in the state.
func (s *Session) searchField(l *lua.LState, f *field, c clauses, firstOnly bool) (listing, error) {
	defer f.cursor.Close()
	ctx := s.sched.current.ctx
	search, err := newTableSearch(ctx, c, firstOnly)
	if err != nil {
		return listing{}, err
	}
	if err := search.Scan(ctx, f.cursor, encodePath(f.keys), f.page); err != nil {
		return listing{}, err
	}
	result := search.Result()
	for _, m := range result.Matches {
		if m.Value == nil {
			if m.Value, err = s.source(l).Read(f.object, encodePath(f.keys).With(m.Key)); err != nil {
				return listing{}, err
			}
		}
	}
	list, err := search.list(result)
	if len(list.rows) < list.total {
		list.readAll = func(l *lua.LState) (listing, error) { return s.searchAgain(l, f, c) }
	}
	return list, err
}

// searchAgain searches the table's present state, and keeps all matches.
func (s *Session) searchAgain(l *lua.LState, f *field, c clauses) (listing, error) {
	again := &field{object: f.object, keys: f.keys, cursor: s.source(l).Open(f.object)}
	var err error
	if again.page, err = again.cursor.Page(scan.All(encodePath(f.keys))); err != nil {
		return listing{}, err
	}
	if again.page.Scalar != nil {
		return listing{}, notFound("the table no longer exists")
	}
	return s.searchField(l, again, c, false)
}

// list decodes the matches of a search that has ended, or returns its groups.
func (s *Search) list(result SearchResult) (listing, error) {
	list := listing{total: result.Matched, warnings: result.Warnings()}
	if s.groupBy != nil {
		list.rows = s.groups.rows(s.clauses)
		list.total = len(list.rows)
	} else if s.clauses.limit > 0 {
		list.total = min(list.total, s.clauses.limit)
	}
	for _, m := range result.Matches {
		key, err := decodeOne(m.Key)
		if err != nil {
			return listing{}, err
		}
		value, err := decodeOne(m.Value)
		if err != nil {
			return listing{}, err
		}
		list.rows = append(list.rows, row{key, value})
	}
	return list, nil
}
