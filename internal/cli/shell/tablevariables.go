package shell

// This file implements $name, by which the clauses of .table use a variable of the prompt.

import (
	"iter"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// variablesIn returns the offset and the name of each $name outside strings and comments.
func variablesIn(source string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		code := codeOf(source)
		for i := 1; i < len(code.tokens); i++ {
			name := code.tokens[i].Text
			followsSign := code.tokens[i-1].Text == "$" && code.offsets[i] == code.offsets[i-1]+1
			if followsSign && lualib.IsName(name) && !yield(code.offsets[i-1], name) {
				return
			}
		}
	}
}

// variablesAsNames makes source valid Lua. It replaces the $ of each variable with a prefix that no other name has.
func variablesAsNames(source string) (code, prefix string) {
	prefix = "variable_"
	for strings.Contains(source, prefix) {
		prefix += "_"
	}
	var b strings.Builder
	done := 0
	for offset, name := range variablesIn(source) {
		b.WriteString(source[done:offset] + "(" + prefix + name + ")") // the parentheses make row.$name an error
		done = offset + len("$") + len(name)
	}
	return b.String() + source[done:], prefix
}

// copyVariables returns the variables that source uses. They are copied as data, so that a recordExpr reaches
// no function through them, and a search that is repeated has the same values. input and line locate an error.
func (s *Session) copyVariables(t *task, source, input string, line int) (map[string]lua.LValue, error) {
	variables := map[string]lua.LValue{}
	for _, name := range variablesIn(source) {
		proto, err := s.compileInput(name, input, line)
		if err != nil {
			return nil, err
		}
		values, err := s.callProto(t, proto)
		if err != nil {
			return nil, err
		}
		encoded, err := encoder{guard: textGuard(t.ctx, values[0])}.value(nil, values[0], "$"+name, 0)
		if invalid, ok := err.(*notData); ok {
			return nil, clierr.Usagef("%s is %s, but a clause can use only plain data", invalid.path, invalid.what)
		} else if err != nil {
			return nil, err
		}
		if variables["$"+name], err = decodeOne(encoded); err != nil {
			return nil, err
		}
	}
	return variables, nil
}
