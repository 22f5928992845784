package shell

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

// A column is the path of a field in a record, such as properties.mag. It has at least one key.
type column []lua.LValue

// heading returns the key of a plain field, or the text of a nested one.
func (c column) heading() lua.LValue {
	if len(c) == 1 {
		return c[0]
	}
	return lua.LString(luatext.KeyText(c[0]) + luatext.PathText(c[1:]))
}

// in returns the column's value in a record, or nil.
func (c column) in(record lua.LValue) lua.LValue {
	for _, key := range c {
		record = luatext.Get(record, key)
	}
	return record
}

// A selection is what follows the expression of .table.
type selection struct {
	columns []column // nil for all
	star    bool     // all were requested with *

	clauses records.Clauses
}

func (s selection) isEmpty() bool { return s.columns == nil && !s.star && !s.searches() }

func (s selection) searches() bool { return !s.clauses.IsEmpty() }

// wantsRecords reports whether only fields of records are selected, which a pair {key, value} can't have.
func (s selection) wantsRecords() bool {
	isPosition := func(c column) bool { return c[0].Type() == lua.LTNumber }
	return !s.isEmpty() && !slices.ContainsFunc(s.columns, isPosition)
}

// IsTableArgument reports whether text is a valid argument of .table.
func IsTableArgument(text string) bool {
	text, _, err := records.CutClauses(text)
	expression, _ := cutSelection(text)
	return err == nil && HasCode(expression) && IsExpression(expression)
}

// cutSelection splits the argument of .table into the longest expression, and * or the fields after it.
// A field is a name, number or quoted string, and then any keys in Lua notation. Commas are optional. If
// the argument has another form, cutSelection returns all of it.
func cutSelection(argument string) (expression string, chosen selection) {
	if IsExpression(argument) {
		return argument, selection{}
	}
	code := luatext.CodeOf(argument)
	if code.EndsWith("*") {
		return code.Before(len(code.Tokens) - 1).Source, selection{star: true}
	}
	var columns []column
	for len(columns) < tableFieldsMax {
		for code.EndsWith(",") {
			code = code.Before(len(code.Tokens) - 1)
		}
		rest, head, keys, isPath := code.CutPath()
		first, isField := fieldNamed(head)
		if !isPath || !isField {
			break
		}
		columns = slices.Insert(columns, 0, append(column{first}, keys...))
		code = rest
		if HasCode(code.Source) && IsExpression(code.Source) {
			if slices.Equal(columns[0], column{lua.LString(records.KeyHeading)}) { // that column is always shown
				columns = columns[1:]
			}
			return code.Source, selection{columns: columns}
		}
	}
	return argument, selection{}
}

func fieldNamed(token luatoken.Token) (field lua.LValue, ok bool) {
	if token.Kind == luatoken.Word {
		return lua.LString(token.Text), true
	}
	return luatext.ConstantKey(token.Text)
}

// project returns a copy of a record with only the selected fields, under their headings. It returns
// any other value as it is.
func (s selection) project(v lua.LValue) lua.LValue {
	if v.Type() != lua.LTTable || s.columns == nil {
		return v
	}
	record := &lua.LTable{Metatable: lua.LNil}
	for _, c := range s.columns {
		if field := c.in(v); field != lua.LNil {
			_ = luatext.SetField(record, c.heading(), field) // a constant is a valid key
		}
	}
	return record
}

// absentFrom returns a warning for each selected field that none of the rows has.
func (s selection) absentFrom(rows []row) (warnings []string) {
	for _, c := range s.columns {
		has := func(r row) bool { return c.in(r.value) != lua.LNil }
		if len(rows) > 0 && !slices.ContainsFunc(rows, has) {
			warnings = append(warnings, "no row shown has the field "+luatext.Harmless(luatext.KeyText(c[0])+luatext.PathText(c[1:])))
		}
	}
	return warnings
}
