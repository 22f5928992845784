package shell

import (
	"errors"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// An indexSelection is the result of table.with_index in client code. It holds no rows. Each read is one query, in which
// the node checks the index's name, the values and the options.
type indexSelection struct {
	object, index string
	where         []lua.LValue
}

func (sel *indexSelection) String() string {
	return "selection of " + sel.object + "; read it with :get, :count, :page or :range"
}

// openSelections defines table.with_index.
func (s *Session) openSelections(l *lua.LState) {
	reader := func(method string) lua.LGFunction {
		return func(l *lua.LState) int { return Return(l, s.readSelection(l, method)...) }
	}
	methods := functions(l, luastd.Library{
		"where": narrowSelection, "get": reader("get"), "count": reader("count"), "page": reader("page"), "range": s.rangeSelection,
	})
	meta := functions(l, luastd.Library{
		"__tostring": proxyText,
		"__index": func(l *lua.LState) int {
			method := luatable.Get(methods, l.Get(2))
			if method == lua.LNil { // s[1] must not look like "no rows"
				l.RaiseError("a selection has only the methods where, get, count, page and range")
			}
			return Return(l, method)
		},
	})
	setFunctions(l, l.GetGlobal("table").(*lua.LTable), luastd.Library{"with_index": func(l *lua.LState) int {
		sel := &indexSelection{object: checkProxy(l).name, index: l.CheckString(2)}
		if l.GetTop() > 2 {
			l.ArgError(3, "pass values to :where or :get")
		}
		return Return(l, &lua.LUserData{Value: sel, Metatable: meta})
	}})
}

func checkSelection(l *lua.LState, method string) *indexSelection {
	sel := unwrap[indexSelection](l.Get(1))
	if sel == nil {
		l.RaiseError("%s is a method: write selection:%[1]s(...), with a colon", method)
	}
	return sel
}

// narrowSelection implements s:where(value).
func narrowSelection(l *lua.LState) int {
	narrowed := *checkSelection(l, "where")
	if l.GetTop() != 2 || !luastd.Ordered(l.Get(2)) {
		l.RaiseError(":where takes one value: a string, a number or a boolean")
	}
	narrowed.where = append(slices.Clip(narrowed.where), l.Get(2))
	return Return(l, &lua.LUserData{Value: &narrowed, Metatable: l.CheckUserData(1).Metatable})
}

// readSelection sends the running call of a selection's method to the cluster, and returns its results.
func (s *Session) readSelection(l *lua.LState, method string) []lua.LValue {
	sel := checkSelection(l, method)
	where, err := luatext.EncodeArgs(s.sched.current.ctx, sel.where)
	s.must(l, err)
	args, err := luatext.EncodeArgs(s.sched.current.ctx, Args(l, 2))
	s.must(l, err)
	query := command.AppendSelect(nil, command.SelectQuery{Object: sel.object, Index: sel.index, Method: method, Where: where, Args: args})
	results, err := values(s.request(l, wire.OpQuery, s.mode(), query))
	s.must(l, err)
	return results
}

// rangeSelection implements s:range(options). The loop raises an error where the response ends early. A second query
// would read another version of the state, and so could miss a row or repeat one.
func (s *Session) rangeSelection(l *lua.LState) int {
	rows, more, err := selectedRows(s.readSelection(l, command.SelectRange))
	s.must(l, err)
	visited := 0
	step := l.NewFunction(func(l *lua.LState) int {
		if visited < len(rows) {
			next := rows[visited]
			visited++
			return Return(l, next.key, next.value)
		}
		if more {
			l.RaiseError("only %d rows of this range fit in one response; read it with :page and its cursor", visited)
		}
		return Return(l, lua.LNil)
	})
	if last := s.sched.current.printed.lastSelected; last != nil {
		*last = selectedRange{selection: checkSelection(l, command.SelectRange), options: copyOptions(l.Get(2)), step: step, first: rows, more: more}
	}
	return Return(l, step)
}

// selectedRows returns the rows in the response to a range, and whether more follow.
func selectedRows(results []lua.LValue) (rows []row, more bool, err error) {
	if len(results) != 2 || results[0].Type() != lua.LTTable {
		return nil, false, errors.New("invalid response from the cluster")
	}
	entries := results[0].(*lua.LTable)
	for i := 1; luatable.Item(entries, i) != lua.LNil; i += 2 {
		rows = append(rows, row{luatable.Item(entries, i), luatable.Item(entries, i+1)})
	}
	return rows, lua.LVAsBool(results[1]), nil
}

// printIndexes continues the help for an object.
func (s *Session) printIndexes(l *lua.LState, name string) error {
	list, err := catalog.Indexes(s.helpQuery(l), name)
	for _, ix := range list {
		s.writeLine("  " + ix.String())
	}
	return err
}
