package shell

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/shell/luatable"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
)

// keyHeading names the first column of .table.
const keyHeading = "KEY"

// IsTableArgument reports whether text is a valid argument of .table.
func IsTableArgument(text string) bool {
	expression, _ := cutFields(text)
	return HasCode(expression) && IsExpression(expression)
}

// cutFields splits the argument of .table into the longest expression and the fields after it.
// Those are names, numbers or quoted strings, with optional commas. If the argument has another
// form, cutFields returns all of it, and nil.
func cutFields(argument string) (expression string, fields []lua.LValue) {
	if IsExpression(argument) {
		return argument, nil
	}
	var offsets []int
	for offset, token := range luatoken.All(argument) {
		if token.IsCode() && token.Text != "," {
			offsets = append(offsets, offset)
		}
	}
	for _, offset := range slices.Backward(offsets) {
		field, ok := fieldNamed(luatoken.First(argument[offset:]))
		if !ok || len(fields) == tableFieldsMax {
			break
		}
		fields = slices.Insert(fields, 0, field)
		if expression = argument[:offset]; HasCode(expression) && IsExpression(expression) {
			if field == lua.LString(keyHeading) { // that column is always shown
				fields = fields[1:]
			}
			return expression, fields
		}
	}
	return argument, nil
}

func fieldNamed(token luatoken.Token) (field lua.LValue, ok bool) {
	if token.Kind == luatoken.Word {
		return lua.LString(token.Text), true
	}
	if ret := parseExpression(token.Text); ret != nil {
		return literal(ret.Exprs[0], 0)
	}
	return nil, false
}

// withFields returns a copy of t whose records have only the given fields.
func withFields(t *lua.LTable, fields []lua.LValue) *lua.LTable {
	out := &lua.LTable{Metatable: lua.LNil}
	setForm(out, formOf(t))
	luatable.ForEach(t, func(key, value lua.LValue) {
		if record, ok := value.(*lua.LTable); ok {
			chosen := &lua.LTable{Metatable: lua.LNil}
			for _, name := range fields {
				if v := luatable.Get(record, name); v != lua.LNil {
					_ = setField(chosen, name, v) // the record has this key, so it is valid
				}
			}
			value = chosen
		}
		_ = setField(out, key, value) // likewise
	})
	return out
}
