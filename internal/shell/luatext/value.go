package luatext

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

// depthMax bounds the nesting of tables that are sent, received or printed. It equals the
// state machine's limit.
const depthMax = 100

// NotDataError is the error for a value that cannot be sent to the cluster, such as a function
// or a cyclic table. It identifies the offending part of the value.
type NotDataError struct {
	Path, What string
	value      lua.LValue
}

func (e *NotDataError) Error() string {
	return fmt.Sprintf("%s: %s can't be replicated", e.Path, e.What)
}

// An Encoder converts Lua values to msgpack.
type Encoder struct {
	AnyTable bool // also accept tables with a metatable, which the cluster does not
	Guard    *SizeGuard
}

// Value appends the encoding of v to b. A table with keys 1..n becomes an array, unless it
// came as a map. Any other table becomes a map in canonical key order.
// path identifies the value in errors.
func (e Encoder) Value(b []byte, v lua.LValue, path string, depth int) ([]byte, error) {
	if err := e.Guard.check(len(b)); err != nil {
		return b, err
	}
	switch v := v.(type) {
	case *lua.LNilType:
		return codec.AppendNil(b), nil
	case lua.LBool:
		return codec.AppendBool(b, bool(v)), nil
	case lua.LNumber:
		return codec.AppendNumber(b, float64(v)), nil
	case lua.LString:
		return codec.AppendString(b, string(v)), nil
	case *lua.LTable:
		return e.table(b, v, path, depth)
	}
	return b, &NotDataError{path, luastd.WithArticle(TypeName(v)), v}
}

func (e Encoder) table(b []byte, t *lua.LTable, path string, depth int) ([]byte, error) {
	if depth >= depthMax {
		const pathMax = 60
		if len(path) > pathMax {
			path = path[:pathMax] + "..."
		}
		return b, &NotDataError{path, fmt.Sprintf("a table that is cyclic or nested more than %d levels deep", depthMax), t}
	}
	if !e.AnyTable && t.Metatable != lua.LNil && t.Metatable != nil {
		return b, &NotDataError{path, "a table with a metatable", t}
	}
	n, keys := TableKeys(t)
	asArray := len(keys) == 0 && isArray(t, n)
	if asArray {
		b = codec.AppendArrayLen(b, n)
	} else {
		b = codec.AppendMapLen(b, n+len(keys))
	}
	var err error
	for i := 1; i <= n && err == nil; i++ {
		if !asArray {
			b = codec.AppendInt(b, int64(i))
		}
		b, err = e.Value(b, luatable.Item(t, i), path+"["+strconv.Itoa(i)+"]", depth+1)
	}
	for _, k := range keys {
		if err != nil {
			break
		}
		if !luastd.Ordered(k) {
			return b, &NotDataError{path, "a key of type " + TypeName(k), k}
		}
		at := path + KeySuffix(k)
		if b, err = e.Value(b, k, at, depth); err != nil {
			break
		}
		b, err = e.Value(b, luatable.Get(t, k), at, depth+1)
	}
	return b, err
}

// EncodeArgs encodes the arguments of a call.
func EncodeArgs(ctx context.Context, args []lua.LValue) ([]byte, error) {
	e := Encoder{Guard: argumentGuard(ctx, args)}
	b := codec.AppendArrayLen(nil, len(args))
	var err error
	for i, a := range args {
		if b, err = e.Value(b, a, "argument "+strconv.Itoa(i+1), 0); err != nil {
			return b, err
		}
	}
	return b, nil
}

// GoValues converts Lua values to arguments for the Go client.
func GoValues(values []lua.LValue) ([]any, error) {
	return GoValuesContext(context.Background(), values)
}

// GoValuesContext is like GoValues, but stops when ctx is done.
func GoValuesContext(ctx context.Context, values []lua.LValue) ([]any, error) {
	b, err := EncodeArgs(ctx, values)
	if err != nil {
		return nil, err
	}
	return client.DecodeValues(b)
}

func decodeValue(d *codec.Decoder, depth int) (lua.LValue, error) {
	if depth > depthMax {
		return lua.LNil, codec.ErrDepth
	}
	switch d.Peek() {
	case codec.KindNil:
		return lua.LNil, d.Nil()
	case codec.KindBool:
		v, err := d.Bool()
		return lua.LBool(v), err
	case codec.KindInt, codec.KindFloat:
		v, err := d.Number()
		return lua.LNumber(v), err
	case codec.KindArray:
		n, err := d.ArrayLen()
		if err != nil {
			return lua.LNil, err
		}
		t := SizedTable(n, 0)
		if n == 0 {
			SetForm(t, EmptyList)
		}
		for i := 1; i <= n; i++ {
			v, err := decodeValue(d, depth+1)
			if err != nil {
				return lua.LNil, err
			}
			luatable.SetItem(t, i, v)
		}
		return t, nil
	case codec.KindMap:
		return decodeMap(d, depth)
	}
	v, err := d.String()
	return lua.LString(v), err
}

func decodeMap(d *codec.Decoder, depth int) (lua.LValue, error) {
	n, err := d.MapLen()
	if err != nil {
		return lua.LNil, err
	}
	t := SizedTable(0, n)
	for range n {
		k, err := decodeValue(d, depth+1)
		if err != nil {
			return lua.LNil, err
		}
		v, err := decodeValue(d, depth+1)
		if err != nil {
			return lua.LNil, err
		}
		if err = SetField(t, k, v); err != nil {
			return lua.LNil, err
		}
	}
	if n > 0 && luatable.Len(t) == n {
		SetForm(t, numberedMap)
	}
	return t, nil
}

// SizedTable returns a table with the given array and hash capacities. By default,
// gopher-lua reserves 32 slots in each part, ten times what a typical record needs.
func SizedTable(items, fields int) *lua.LTable {
	return (*lua.LState)(nil).CreateTable(min(items, lua.MaxArrayIndex), fields)
}

// SetField sets t[k] = v, or returns an error if k is nil or NaN.
func SetField(t *lua.LTable, k, v lua.LValue) error {
	if f, ok := k.(lua.LNumber); ok && f != f {
		return fmt.Errorf("invalid table key %s: %w", lualib.NumberLiteral(float64(f)), codec.ErrRange)
	}
	if k == lua.LNil {
		return fmt.Errorf("invalid table key nil: %w", codec.ErrType)
	}
	luatable.Set(t, k, v)
	return nil
}

// DecodeValues decodes a msgpack array.
func DecodeValues(b []byte) ([]lua.LValue, error) {
	d := codec.NewDecoder(b)
	n, err := d.ArrayLen()
	if err != nil {
		return nil, err
	}
	out := make([]lua.LValue, 0, n)
	for range n {
		v, err := decodeValue(&d, 0)
		if err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	return out, d.End()
}

// TableKeys returns the length n of t's sequence and its other keys in canonical order:
// booleans, numbers ascending, strings bytewise, then keys that cannot be replicated.
func TableKeys(t *lua.LTable) (n int, keys []lua.LValue) {
	for luatable.Item(t, n+1) != lua.LNil {
		n++
	}
	luatable.ForEach(t, func(k, _ lua.LValue) {
		if f, ok := k.(lua.LNumber); ok && f >= 1 && f <= lua.LNumber(n) && float64(f) == math.Trunc(float64(f)) {
			return
		}
		keys = append(keys, k)
	})
	slices.SortStableFunc(keys, luastd.CompareKeys)
	return n, keys
}

// An Object is the value of a userdata that stands for an object of the cluster.
type Object interface{ ObjectName() string }

// objectOf returns the Object that v holds, or nil.
func objectOf(v lua.LValue) (o Object) {
	if u, ok := v.(*lua.LUserData); ok {
		o, _ = u.Value.(Object)
	}
	return o
}

// TypeName returns type(v), or "object" for an Object.
func TypeName(v lua.LValue) string {
	if objectOf(v) != nil {
		return "object"
	}
	return v.Type().String()
}

// EncodeKey encodes a table key. A key that is invalid in replicated tables is encoded as
// nil, which matches nothing.
func EncodeKey(k lua.LValue) []byte {
	if !luastd.Ordered(k) {
		k = lua.LNil
	}
	b, _ := Encoder{}.Value(nil, k, "", 0) // cannot fail for a scalar
	return b
}

// Decode decodes one msgpack value.
func Decode(b []byte) (lua.LValue, error) {
	d := codec.NewDecoder(b)
	v, err := decodeValue(&d, 0)
	if err != nil {
		return lua.LNil, fmt.Errorf("invalid response from the cluster: %w", err)
	}
	return v, nil
}
