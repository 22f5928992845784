package shell

// This file implements $name, by which the clauses of .table use a variable of the prompt.

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

// copyVariables returns the variables that source uses. They are copied as data, so that a clause reaches
// no function through them, and a search that is repeated has the same values. input and line locate an error.
func (s *Session) copyVariables(t *task, source, input string, line int) (map[string]lua.LValue, error) {
	variables := map[string]lua.LValue{}
	for _, name := range records.VariablesIn(source) {
		proto, err := s.compileInput(name, input, line)
		if err != nil {
			return nil, err
		}
		values, err := s.callProto(t, proto)
		if err != nil {
			return nil, err
		}
		encoded, err := luatext.Encoder{Guard: luatext.TextGuard(t.ctx, values[0])}.Value(nil, values[0], "$"+name, 0)
		if invalid, ok := err.(*luatext.NotDataError); ok {
			return nil, clierr.Usagef("%s is %s, but a clause can use only plain data", invalid.Path, invalid.What)
		} else if err != nil {
			return nil, err
		}
		if variables["$"+name], err = luatext.Decode(encoded); err != nil {
			return nil, err
		}
	}
	return variables, nil
}
