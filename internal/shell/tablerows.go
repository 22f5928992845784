package shell

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// A row is an entry that .table shows.
type row struct{ key, value lua.LValue }

// A listing holds the rows that .table has read from a table, a table in the state, or a range.
type listing struct {
	rows  []row
	total int        // the number of rows in the source, or uncounted
	table lua.LValue // the source, unless the rows are those of a range, a list of pairs or a search

	warnings []string // of a search

	// readAll is set if the source is in the state, and has more rows. It reads them anew.
	readAll func(l *lua.LState) (listing, error)
}

// uncounted is the total of a range that was not read to its end.
const uncounted = -1

// whole returns a listing with all rows.
func (list listing) whole(l *lua.LState) (listing, error) {
	if list.readAll == nil {
		return list, nil
	}
	return list.readAll(l)
}

// listValue lists the value of an expression other than a range.
func (s *Session) listValue(v lua.LValue, chosen selection) (listing, error) {
	switch f := fieldIn(v); {
	case f != nil:
		return s.listField(f, chosen)
	case proxyIn(v) != nil:
		return listing{}, &clierr.UsageError{Text: ".table requires one of the object's tables, such as '.table kv.data'"}
	case v == lua.LNil:
		return listing{}, &clierr.UsageError{Text: ".table requires a table, not nil"}
	case v.Type() != lua.LTTable:
		return listing{}, &clierr.UsageError{Text: ".table requires a table, not " + luastd.WithArticle(luatext.TypeName(v))}
	}
	return listTable(v, chosen), nil
}

// listField lists the first page of a large table in the state.
func (s *Session) listField(f *field, chosen selection) (listing, error) {
	defer f.cursor.Close()
	sizes := map[*lua.LTable]int{}
	first, err := firstEntries(f.cursor, luatext.EncodePath(f.keys), f.page, sizes)
	if err != nil {
		return listing{}, err
	}
	list := listTable(first, chosen)
	list.total = max(list.total, sizes[first])
	list.readAll = func(l *lua.LState) (listing, error) {
		t, err := s.viewField(l, f)
		if err != nil {
			return listing{}, err
		}
		return listTable(t, chosen), nil
	}
	return list, nil
}

// viewField reads a large table in the state anew, and returns it as a luatext.View.
func (s *Session) viewField(l *lua.LState, f *field) (lua.LValue, error) {
	b, err := s.source(l).Read(f.object, luatext.EncodePath(f.keys))
	if err != nil {
		return nil, err
	}
	t, err := luatext.ViewValue(b)
	if err == nil && t.Type() != lua.LTTable {
		return nil, &command.Error{Code: command.CodeNotFound, Message: "the table no longer exists"}
	}
	return t, err
}

// listTable lists a table in the order in which it is printed. If the selection asks for the fields of
// records, each pair in a list of pairs supplies the key and the value of its row.
func listTable(t lua.LValue, chosen selection) listing {
	var rows []row
	for e := range luatext.Entries(t) {
		rows = append(rows, row{e.Key, e.Value})
	}
	list := listing{rows: rows, total: len(rows), table: t}
	if pairs := list.asPairs(); pairs != nil && chosen.wantsRecords() {
		return listing{rows: pairs, total: len(pairs)}
	}
	return list
}

// asPairs returns the rows of a list of {key, value}, as kv:range returns it. It returns nil for any other source.
func (list listing) asPairs() (pairs []row) {
	for i, r := range list.rows {
		if r.key != lua.LNumber(i+1) {
			return nil
		}
		pair := slices.Collect(luatext.Entries(r.value))
		if len(pair) != 2 || !pair[1].InSequence || !luastd.Ordered(pair[0].Value) {
			return nil
		}
		pairs = append(pairs, row{pair[0].Value, pair[1].Value})
	}
	return pairs
}

// hidesRecords reports whether the source is a list of pairs with records, which * would show.
func (list listing) hidesRecords() bool {
	isRecord := func(r row) bool { return r.value.Type() == lua.LTTable }
	return list.table != nil && slices.ContainsFunc(list.asPairs(), isRecord)
}

// value returns the rows with the selected fields, in the form of their source. A range, whose order
// matters, becomes a list of pairs. The source must not be a luatext.View.
func (list listing) value(chosen selection) *lua.LTable {
	out := &lua.LTable{Metatable: lua.LNil}
	if source, ok := list.table.(*lua.LTable); ok {
		luatext.SetForm(out, luatext.FormOf(source))
		for _, r := range list.rows {
			luatable.Set(out, r.key, chosen.project(r.value))
		}
		return out
	}
	luatext.SetForm(out, luatext.EmptyList)
	for i, r := range list.rows {
		pair := &lua.LTable{Metatable: lua.LNil}
		luatable.SetItem(pair, 1, r.key)
		luatable.SetItem(pair, 2, chosen.project(r.value))
		luatable.SetItem(out, i+1, pair)
	}
	return out
}

// isRangeCall reports whether an expression is a call of table.range. The value would not tell: it is
// a function, and calling any other function could change something.
func isRangeCall(expression ast.Expr) bool {
	call, ok := expression.(*ast.FuncCallExpr)
	if !ok {
		return false
	}
	function, ok := call.Func.(*ast.AttrGetExpr)
	if !ok {
		return false
	}
	library, isName := function.Object.(*ast.IdentExpr)
	name, isString := function.Key.(*ast.StringExpr)
	return isName && isString && library.Value == "table" && name.Value == "range"
}

// A stateRange is a call of table.range that reads a table in the state in pages.
type stateRange struct {
	function, options lua.LValue // of the call
	field             *field
	step              lua.LValue // what the call returned
	cursor            *scan.Cursor
}

// listRange lists the entries that step returns. If step belongs to paged, it reads only what a
// terminal shows at first, and does not keep the node's cursor waiting for the rest.
func listRange(l *lua.LState, step lua.LValue, paged stateRange) (listing, error) {
	var list listing
	err := eachOfRange(l, step, func(r row) bool {
		if step == paged.step && len(list.rows) == tableRowsMax {
			paged.cursor.Close()
			list.total = uncounted
			list.readAll = paged.list
			return false
		}
		list.rows = append(list.rows, r)
		list.total++
		return true
	})
	return list, err
}

// eachOfRange passes the entries that step returns to yield, until that returns false.
func eachOfRange(l *lua.LState, step lua.LValue, yield func(row) bool) error {
	for {
		entry, err := Call(l, step)
		if err != nil || len(entry) < 2 || entry[0] == lua.LNil || !yield(row{entry[0], entry[1]}) {
			return err
		}
	}
}

// list repeats the call, without evaluating its arguments again, and lists all entries.
func (r stateRange) list(l *lua.LState) (listing, error) {
	unread := &field{object: r.field.object, keys: r.field.keys, sites: r.field.sites}
	values, err := Call(l, r.function, &lua.LUserData{Value: unread}, r.options)
	if err != nil {
		return listing{}, err
	}
	return listRange(l, values[0], stateRange{})
}
