package luatext

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/jsonvalue"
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

// ResultsJSON encodes the results of a call as one JSON value: null for no results, the
// value itself for one, and an array for several.
func ResultsJSON(ctx context.Context, values []lua.LValue) (string, error) {
	switch len(values) {
	case 0:
		return "null", nil
	case 1:
		b, err := plainValue(ctx, values[0])
		return string(b), err
	}
	list := make([]string, len(values))
	for i, v := range values {
		b, err := plainValue(ctx, v)
		if err != nil {
			return "", err
		}
		list[i] = string(b)
	}
	return "[" + strings.Join(list, ",") + "]", nil
}

// plainValue encodes a Lua value as JSON by the rules of package jsonvalue.
func plainValue(ctx context.Context, v lua.LValue) (json.RawMessage, error) {
	if view, ok := v.(View); ok {
		return jsonvalue.Append(make([]byte, 0, view.textBytes()), view)
	}
	b, err := jsonData(ctx, v)
	if err != nil {
		return nil, err
	}
	return jsonvalue.Append(nil, b)
}

// jsonData encodes v as msgpack, for conversion to JSON.
func jsonData(ctx context.Context, v lua.LValue) ([]byte, error) {
	b, err := Encoder{AnyTable: true, Guard: TextGuard(ctx, v)}.Value(nil, v, "", 0)
	if no := (*NotDataError)(nil); errors.As(err, &no) {
		if o := objectOf(no.value); o != nil {
			return nil, fmt.Errorf("a cluster object %w; encode its fields instead, such as %s.FIELD", jsonvalue.ErrStrict, o.ObjectName())
		}
		return nil, fmt.Errorf("%s %w", no.What, jsonvalue.ErrStrict)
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

// ParseJSON parses a command-line argument by the rules of package jsonvalue.
func ParseJSON(text string) (lua.LValue, error) {
	v, err := jsonvalue.Parse([]byte(text))
	if err != nil {
		return lua.LNil, err
	}
	return FromGo(v)
}

// FromGo converts a value from the Go client to a Lua value.
func FromGo(v any) (lua.LValue, error) {
	values, err := AllFromGo([]any{v})
	if err != nil {
		return lua.LNil, err
	}
	return values[0], nil
}

// AllFromGo is FromGo for several values.
func AllFromGo(values []any) ([]lua.LValue, error) {
	b, err := client.EncodeArgs(values...)
	if err != nil {
		return nil, err
	}
	return DecodeValues(b)
}
