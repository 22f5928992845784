package shell

// This file lets .table list the rows of an index's selection.

import (
	"cmp"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

// A selectedRange is a call of a selection's :range.
type selectedRange struct {
	selection *indexSelection
	options   *lua.LTable // a copy of the argument
	step      lua.LValue  // what the call returned
	first     []row       // the rows of its response
	more      bool        // others follow them
}

// copyOptions returns a shallow copy of a table, or an empty table for nil.
func copyOptions(options lua.LValue) *lua.LTable {
	copied := luatext.SizedTable(0, 0)
	if given, ok := options.(*lua.LTable); ok {
		luatable.ForEach(given, func(k, v lua.LValue) { luatable.Set(copied, k, v) })
	}
	return copied
}

// listSelected lists the rows of a range that the clauses choose.
func (s *Session) listSelected(t *task, r selectedRange, chosen selection) (listing, error) {
	if chosen.searches() {
		return s.searchSelected(t, r, chosen.clauses)
	}
	readAll := func(l *lua.LState) (list listing, err error) {
		err = s.eachSelected(l, r, func(next row) bool {
			list.rows = append(list.rows, next)
			list.total++
			return true
		})
		return list, err
	}
	if r.more && s.conf.Pretty != nil && !s.JSON.Load() {
		return listing{rows: r.first[:min(len(r.first), tableRowsMax)], total: uncounted, readAll: readAll}, nil
	}
	return readAll(t.thread)
}

func (s *Session) searchSelected(t *task, r selectedRange, c records.Clauses) (listing, error) {
	search, err := newTableSearch(t.ctx, c, false)
	if err != nil {
		return listing{}, err
	}
	err = s.eachSelected(t.thread, r, func(next row) bool {
		search.Add(t.ctx, next.key, next.value)
		return !search.IsSatisfied()
	})
	if err = cmp.Or(err, t.ctx.Err()); err != nil {
		return listing{}, err
	}
	return listMatches(search, c, search.Result())
}

// eachSelected passes the rows of a range to yield, until that returns false. If they did not fit in one response,
// it reads them anew, in pages of one version of the state.
func (s *Session) eachSelected(l *lua.LState, r selectedRange, yield func(row) bool) error {
	if !r.more {
		yieldAll(r.first, yield)
		return nil
	}
	ctx := s.sched.current.ctx
	where, err := luatext.EncodeArgs(ctx, r.selection.where)
	if err != nil {
		return err
	}
	options := copyOptions(r.options)
	offset, _ := luatable.Get(options, lua.LString("offset")).(lua.LNumber)
	cursor := s.source(l).Open(r.selection.object)
	defer cursor.Close()
	for {
		args, err := luatext.EncodeArgs(ctx, []lua.LValue{options})
		if err != nil {
			return err
		}
		results, err := values(cursor.Select(command.SelectQuery{Index: r.selection.index, Where: where, Args: args}))
		if err != nil {
			return err
		}
		rows, more, err := selectedRows(results)
		if err != nil || !yieldAll(rows, yield) || !more {
			return err
		}
		offset += lua.LNumber(len(rows))
		luatable.Set(options, lua.LString("offset"), offset)
	}
}

// yieldAll reports whether yield has accepted all rows.
func yieldAll(rows []row, yield func(row) bool) bool {
	for _, r := range rows {
		if !yield(r) {
			return false
		}
	}
	return true
}
