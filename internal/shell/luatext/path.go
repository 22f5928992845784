package luatext

import (
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// ParsePath parses an object name or a path in Lua syntax, such as kv.data.colour,
// list.items[3] or kv.data["a b"].
func ParsePath(text string) (object string, path []lua.LValue, err error) {
	bad := &clierr.UsageError{Text: fmt.Sprintf(`'%s' is not an object or a path; use Lua syntax, such as kv.data.colour, list.items[3] or kv.data["a b"]`, text)}
	ret := ParseExpression(text)
	if ret == nil || ParseExpression("("+text+")") == nil { // in kv.data.eu--old, the key would end at a comment
		return "", nil, bad
	}
	for e := ret.Exprs[0]; ; {
		switch x := e.(type) {
		case *ast.IdentExpr:
			slices.Reverse(path)
			return x.Value, path, nil
		case *ast.AttrGetExpr:
			k, ok := Literal(x.Key, 0)
			if !ok || !luastd.Ordered(k) {
				return "", nil, bad
			}
			if number, isNumber := x.Key.(*ast.NumberExpr); isNumber {
				if err := lualib.CheckInteger(number.Value); err != nil {
					return "", nil, &clierr.UsageError{Text: err.Error()}
				}
			}
			path = append(path, k)
			e = x.Object
		default:
			return "", nil, bad
		}
	}
}

// StatePath parses a path such as kv.data into its object and its keys.
func StatePath(text string) (object string, path command.Path, err error) {
	object, keys, err := ParsePath(text)
	return object, EncodePath(keys), err
}

// WatchPlace returns the options for watching a path written in Lua syntax.
func WatchPlace(text string) (o client.WatchOptions, err error) {
	object, keys, err := ParsePath(text)
	if err == nil {
		o.Object = object
		o.Path, err = GoValues(keys)
	}
	return o, err
}

func EncodePath(keys []lua.LValue) (path command.Path) {
	for _, k := range keys {
		path = append(path, EncodeKey(k))
	}
	return path
}
