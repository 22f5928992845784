package shell

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

func luaEncode(l *lua.LState) int {
	text, err := luatext.JSON(l.Context(), l.Get(1))
	if err != nil {
		l.RaiseError("json.encode: %s", err.Error())
	}
	return Return(l, lua.LString(text))
}

// luaDecode implements json.decode. It uses the same parser as replicated code, in which
// keys such as "$bytes" have no special meaning.
func luaDecode(l *lua.LState) int {
	h, tree := dialect.HostOf(l), jsonTree{open: []jsonLevel{{}}}
	var v lua.LValue
	err := lualib.ParseLenientJSON(h, luastd.String(h, l, 1), &tree)
	if err == nil {
		v, err = luatext.FromGo(tree.open[0].elements[0])
	}
	if err != nil {
		l.RaiseError("json.decode: %s", err.Error())
	}
	return Return(l, v)
}

// jsonTree is a lualib.Handler that builds Go values. The result is stored in open[0].
type jsonTree struct{ open []jsonLevel }

type jsonLevel struct {
	keys     []string
	elements []any
}

func (t *jsonTree) top() *jsonLevel { return &t.open[len(t.open)-1] }

func (t *jsonTree) add(v any) error {
	t.top().elements = append(t.top().elements, v)
	return nil
}

func (t *jsonTree) Null() error            { return t.add(nil) }
func (t *jsonTree) Bool(v bool) error      { return t.add(v) }
func (t *jsonTree) Number(f float64) error { return t.add(f) }
func (t *jsonTree) String(s string) error  { return t.add(s) }

func (t *jsonTree) Key(s string) error {
	t.top().keys = append(t.top().keys, s)
	return nil
}

func (t *jsonTree) Begin(bool) error {
	t.open = append(t.open, jsonLevel{elements: []any{}})
	return nil
}

func (t *jsonTree) End(array bool) error {
	level := *t.top()
	t.open = t.open[:len(t.open)-1]
	if array {
		return t.add(level.elements)
	}
	object := make(map[string]any, len(level.keys))
	for i, key := range level.keys {
		object[key] = level.elements[i]
	}
	return t.add(object)
}
