package records

import (
	"iter"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// VariablesIn returns the offset and the name of each $name outside strings and comments.
func VariablesIn(source string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		code := luatext.CodeOf(source)
		for i := 1; i < len(code.Tokens); i++ {
			name := code.Tokens[i].Text
			followsSign := code.Tokens[i-1].Text == "$" && code.Offsets[i] == code.Offsets[i-1]+1
			if followsSign && lualib.IsName(name) && !yield(code.Offsets[i-1], name) {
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
	for offset, name := range VariablesIn(source) {
		b.WriteString(source[done:offset] + "(" + prefix + name + ")") // the parentheses make row.$name an error
		done = offset + len("$") + len(name)
	}
	return b.String() + source[done:], prefix
}
