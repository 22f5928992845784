package lint

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	luaparse "github.com/yuin/gopher-lua/parse"
)

// syntaxLevelsMax bounds the depth of a syntax tree, because the compiler and the checks recurse,
// and Go cannot recover from a stack overflow. Each operator of a chain such as a + b + c is a level.
const syntaxLevelsMax = 200_000

// Parse parses Lua without the limits of a deployed script. It rejects a tree that is too deep to walk.
func Parse(source, name string) ([]ast.Stmt, error) {
	stmts, err := luaparse.Parse(strings.NewReader(source), name)
	if err != nil {
		return nil, err
	}
	// A level takes at least a byte, so short sources need no walk.
	if len(source) > syntaxLevelsMax && deeperThan(reflect.ValueOf(stmts), syntaxLevelsMax) {
		return nil, fmt.Errorf("the code is nested more than %d levels deep", syntaxLevelsMax)
	}
	return stmts, nil
}

// deeperThan reports whether a syntax tree has more than the given number of levels.
func deeperThan(v reflect.Value, levels int) bool {
	switch v.Kind() {
	case reflect.Interface:
		return deeperThan(v.Elem(), levels)
	case reflect.Pointer:
		return levels == 0 || deeperThan(v.Elem(), levels-1)
	case reflect.Slice:
		for i := range v.Len() {
			if deeperThan(v.Index(i), levels) {
				return true
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if deeperThan(v.Field(i), levels) {
				return true
			}
		}
	}
	return false
}
