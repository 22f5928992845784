package shell

import (
	"cmp"
	"context"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
)

// tableSearchBytesMax bounds the matches that .table keeps for a terminal.
const tableSearchBytesMax = 64 << 20

var errTableClause = &UsageError{`after |, .table takes 'where CONDITION' or 'sort FIELD [desc]', each once, as in '.table shop.orders | where total > 5000 | sort total desc'`}

// cutCriteria cuts the clauses "| where" and "| sort" from the argument of .table. Lua has no operator |.
func cutCriteria(argument string) (rest string, c Criteria, err error) {
	code := codeOf(argument)
	for i := len(code.tokens) - 1; i >= 0; i-- {
		if code.tokens[i].Text != "|" {
			continue
		}
		if !c.addClause(codeOf(code.source[code.offsets[i]+1:])) {
			return "", c, errTableClause
		}
		code = code.before(i)
	}
	return code.source, c, nil
}

// addClause reports whether a clause is valid, and new.
func (c *Criteria) addClause(clause codeText) bool {
	if len(clause.tokens) < 2 {
		return false
	}
	switch word := clause.tokens[0].Text; {
	case word == "where" && c.Filter == "":
		c.Filter = strings.TrimSpace(clause.source[clause.offsets[1]:])
	case word == "sort" && c.Sort == "":
		hasDirection := clause.endsWith("desc") || clause.endsWith("asc")
		if hasDirection && !IsExpression(clause.source[clause.offsets[1]:]) { // else it is a field's name
			c.Descending = clause.endsWith("desc")
			clause = clause.before(len(clause.tokens) - 1)
		}
		c.Sort = strings.TrimSpace(clause.source[clause.offsets[1]:])
	default:
		return false
	}
	return true
}

// searchValue lists the entries of an expression's value that meet the criteria.
func (s *Session) searchValue(t *task, v lua.LValue, isRange bool, chosen selection) (listing, error) {
	if f := fieldIn(v); f != nil {
		return s.searchField(t.thread, f, chosen.criteria, s.conf.Pretty != nil && !s.JSON.Load())
	}
	search, err := NewSearch(t.ctx, chosen.criteria, 0, 0)
	if err != nil {
		return listing{}, err
	}
	if isRange {
		err = eachOfRange(t.thread, v, func(r row) bool {
			search.addRow(t.ctx, r)
			return true
		})
	} else {
		// Only a field turns a list of pairs into records. KEY and VALUE also fit a list of points.
		var list listing
		list, err = s.listValue(v, selection{columns: chosen.columns, star: chosen.star || search.namesFields()})
		for _, r := range list.rows {
			search.addRow(t.ctx, r)
		}
	}
	if err = cmp.Or(err, t.ctx.Err()); err != nil {
		return listing{}, err
	}
	return listMatches(search.Result())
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

// searchField searches a large table in the state. If firstOnly is set, it keeps what a terminal shows at first.
func (s *Session) searchField(l *lua.LState, f *field, c Criteria, firstOnly bool) (listing, error) {
	defer f.cursor.Close()
	ctx := s.sched.current.ctx
	limit := 0
	if firstOnly {
		limit = tableRowsMax
	}
	search, err := NewSearch(ctx, c, limit, tableSearchBytesMax)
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
	list, err := listMatches(result)
	if len(list.rows) < list.total {
		list.readAll = func(l *lua.LState) (listing, error) { return s.searchAgain(l, f, c) }
	}
	return list, err
}

// searchAgain searches the table's present state, and keeps all matches.
func (s *Session) searchAgain(l *lua.LState, f *field, c Criteria) (listing, error) {
	again := &field{object: f.object, keys: f.keys, cursor: s.source(l).Open(f.object)}
	var err error
	if again.page, err = again.cursor.Page(scan.All(encodePath(f.keys))); err != nil {
		return listing{}, err
	}
	return s.searchField(l, again, c, false)
}

func listMatches(result SearchResult) (listing, error) {
	list := listing{total: result.Matched, warnings: result.Warnings()}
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
