package shell

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// JSON encodes a Lua value as one line of plain JSON, without jsonvalue's extensions.
func JSON(ctx context.Context, v lua.LValue) (string, error) {
	b, err := jsonData(ctx, v)
	if err != nil {
		return "", err
	}
	b, err = jsonvalue.AppendStrict(nil, b)
	return string(b), err
}

// resultsJSON encodes the results of a call as one JSON value: null for no results, the
// value itself for one, and an array for several.
func resultsJSON(ctx context.Context, values []lua.LValue) (string, error) {
	list := make([]json.RawMessage, len(values))
	for i, v := range values {
		var err error
		if list[i], err = plainValue(ctx, v); err != nil {
			return "", err
		}
	}
	var all any
	if len(list) == 1 {
		all = list[0]
	} else if len(list) > 1 {
		all = list
	}
	var b strings.Builder
	err := api.WriteJSON(&b, all)
	return strings.TrimSuffix(b.String(), "\n"), err
}

// plainValue encodes a Lua value as JSON by the rules of package jsonvalue.
func plainValue(ctx context.Context, v lua.LValue) (json.RawMessage, error) {
	b, err := jsonData(ctx, v)
	if err != nil {
		return nil, err
	}
	return jsonvalue.Append(nil, b)
}

// jsonData encodes v as msgpack, for conversion to JSON.
func jsonData(ctx context.Context, v lua.LValue) ([]byte, error) {
	b, err := encoder{anyTable: true, guard: textGuard(ctx, v)}.value(nil, v, "", 0)
	if no := (*notData)(nil); errors.As(err, &no) {
		if p := proxyIn(no.value); p != nil {
			return nil, fmt.Errorf("a cluster object %w; encode its fields instead, such as %s.FIELD", jsonvalue.ErrStrict, p.name)
		}
		return nil, fmt.Errorf("%s %w", no.what, jsonvalue.ErrStrict)
	}
	return b, err
}

// plainOrText is like plainValue, but falls back to Lua notation if v cannot be encoded.
func plainOrText(v lua.LValue) any {
	plain, err := plainValue(context.Background(), v)
	if err != nil {
		return Format(v)
	}
	return plain
}

func plainList(values []lua.LValue) []any {
	list := make([]any, len(values))
	for i, v := range values {
		list[i] = plainOrText(v)
	}
	return list
}

func luaEncode(l *lua.LState) int {
	text, err := JSON(l.Context(), l.Get(1))
	if err != nil {
		l.RaiseError("json.encode: %s", err.Error())
	}
	return Return(l, lua.LString(text))
}

// luaDecode implements json.decode. It uses the same parser as replicated code, in which
// keys such as "$bytes" have no special meaning.
func luaDecode(l *lua.LState) int {
	h, tree := hostOf(l), jsonTree{open: []jsonLevel{{}}}
	var v lua.LValue
	err := lualib.ParseLenientJSON(h, luastd.String(h, l, 1), &tree)
	if err == nil {
		v, err = luaValue(tree.open[0].elements[0])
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

// ParseJSON parses a command-line argument by the rules of package jsonvalue.
func ParseJSON(text string) (lua.LValue, error) {
	v, err := jsonvalue.Parse([]byte(text))
	if err != nil {
		return lua.LNil, err
	}
	return luaValue(v)
}

// luaValue converts a value from the Go client to a Lua value.
func luaValue(v any) (lua.LValue, error) {
	values, err := luaValues([]any{v})
	if err != nil {
		return lua.LNil, err
	}
	return values[0], nil
}

func luaValues(values []any) ([]lua.LValue, error) {
	b, err := client.EncodeArgs(values...)
	if err != nil {
		return nil, err
	}
	return decodeValues(b)
}
