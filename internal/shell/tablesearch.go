package shell

import (
	"cmp"
	"context"
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

// tableSearchBytesMax bounds the matches that .table keeps for a terminal.
const tableSearchBytesMax = 64 << 20

// newTableSearch returns a search for .table. If firstOnly is set, it keeps what a terminal shows at first.
func newTableSearch(ctx context.Context, c records.Clauses, firstOnly bool) (*records.Search, error) {
	if firstOnly {
		return records.NewClauseSearch(ctx, c, min(cmp.Or(c.Limit, records.LimitMax), tableRowsMax), tableSearchBytesMax)
	}
	return records.NewClauseSearch(ctx, c, c.Limit, math.MaxInt)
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
			search.Add(t.ctx, r.key, r.value)
			return !search.IsSatisfied()
		})
	} else {
		// Only a field turns a list of pairs into records. KEY and VALUE also fit a list of points.
		var list listing
		list, err = s.listValue(v, selection{columns: chosen.columns, star: chosen.star || search.NamesFields()})
		for _, r := range list.rows {
			if search.IsSatisfied() {
				break
			}
			search.Add(t.ctx, r.key, r.value)
		}
	}
	if err = cmp.Or(err, t.ctx.Err()); err != nil {
		return listing{}, err
	}
	return listMatches(search, chosen.clauses, search.Result())
}

// searchField searches a large table in the state.
func (s *Session) searchField(l *lua.LState, f *field, c records.Clauses, firstOnly bool) (listing, error) {
	defer f.cursor.Close()
	ctx := s.sched.current.ctx
	search, err := newTableSearch(ctx, c, firstOnly)
	if err != nil {
		return listing{}, err
	}
	if err := search.Scan(ctx, f.cursor, luatext.EncodePath(f.keys), f.page); err != nil {
		return listing{}, err
	}
	result := search.Result()
	for _, m := range result.Matches {
		if m.Value == nil {
			if m.Value, err = s.source(l).Read(f.object, luatext.EncodePath(f.keys).With(m.Key)); err != nil {
				return listing{}, err
			}
		}
	}
	list, err := listMatches(search, c, result)
	if len(list.rows) < list.total {
		list.readAll = func(l *lua.LState) (listing, error) { return s.searchAgain(l, f, c) }
	}
	return list, err
}

// searchAgain searches the table's present state, and keeps all matches.
func (s *Session) searchAgain(l *lua.LState, f *field, c records.Clauses) (listing, error) {
	again := &field{object: f.object, keys: f.keys, cursor: s.source(l).Open(f.object)}
	var err error
	if again.page, err = again.cursor.Page(scan.All(luatext.EncodePath(f.keys))); err != nil {
		return listing{}, err
	}
	if again.page.Scalar != nil {
		return listing{}, notFound("the table no longer exists")
	}
	return s.searchField(l, again, c, false)
}

// listMatches decodes the matches of a search that has ended, or returns its groups.
func listMatches(search *records.Search, c records.Clauses, result records.SearchResult) (listing, error) {
	list := listing{total: result.Matched, warnings: result.Warnings()}
	if c.GroupBy != "" {
		list.rows = groupRows(search.Groups())
		list.total = len(list.rows)
	} else if c.Limit > 0 {
		list.total = min(list.total, c.Limit)
	}
	for _, m := range result.Matches {
		key, err := luatext.Decode(m.Key)
		if err != nil {
			return listing{}, err
		}
		value, err := luatext.Decode(m.Value)
		if err != nil {
			return listing{}, err
		}
		list.rows = append(list.rows, row{key, value})
	}
	return list, nil
}
