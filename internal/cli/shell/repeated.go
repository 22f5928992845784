package shell

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// RepeatedKey returns a key that a table in a command-line argument sets twice.
func RepeatedKey(arg string) (key string, found bool) {
	if !strings.HasPrefix(arg, "{") {
		return "", false
	}
	if ret := parseExpression(arg); ret != nil {
		if _, constant := literal(ret.Exprs[0], 0); constant { // this also bounds the depth
			return repeatedKey(ret.Exprs[0])
		}
	}
	return "", false
}

func repeatedKey(e ast.Expr) (key string, found bool) {
	table, ok := e.(*ast.TableExpr)
	if !ok {
		return "", false
	}
	seen, position := map[lua.LValue]bool{}, 0
	for _, f := range table.Fields {
		var k lua.LValue
		if f.Key == nil {
			position++
			k = lua.LNumber(position)
		} else {
			k, _ = literal(f.Key, 0)
		}
		if seen[k] {
			return k.String(), true
		}
		seen[k] = true
		if key, found = repeatedKey(f.Value); found {
			return key, true
		}
	}
	return "", false
}
