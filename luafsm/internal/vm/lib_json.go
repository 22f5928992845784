package vm

import (
	"cmp"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/charge"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

var jsonFunctions = map[string]lua.LGFunction{"decode": jsonDecode, "encode": jsonEncode}

// jsonEncode implements json.encode(v). The output is canonical: equal values produce equal
// strings. A table with the keys 1..n, or one that arrived as an empty list, becomes an
// array; any other becomes an object with string keys.
func jsonEncode(L *lua.LState) int {
	x := ThreadOf(L)
	e := jsonWriter{x: x}
	e.value(checkAny(L, 1), 0)
	return luastd.Push(L, lua.LString(e.b))
}

type jsonWriter struct {
	x *Thread
	b []byte
}

// room charges for n bytes that are about to be appended.
func (e *jsonWriter) room(n int) {
	e.x.Must(e.x.Steps(charge.IterSteps))
	e.x.Must(e.x.Bytes(n))
	if len(e.b)+n > e.x.Bounds.StringBytes {
		e.x.Raise(ErrStringBytes)
	}
}

func (e *jsonWriter) value(v lua.LValue, depth int) {
	var err error
	switch v := v.(type) {
	case *lua.LNilType:
		e.room(4)
		e.b = append(e.b, "null"...)
	case lua.LBool:
		e.room(5)
		e.b = append(e.b, v.String()...)
	case lua.LNumber:
		e.room(luastd.NumberTextMax)
		e.b, err = e.number(e.b, float64(v))
	case lua.LString:
		e.text(string(v))
	default:
		t, ok := state.TableOf(v)
		if !ok {
			Throwf(e.x.L, "json.encode: a %s is no data", TypeName(v))
		}
		if depth >= e.x.Bounds.Nesting {
			Throwf(e.x.L, "json.encode: %v", state.ErrDepth)
		}
		e.table(t, depth)
	}
	e.x.Must(err)
}

func (e *jsonWriter) number(b []byte, f float64) ([]byte, error) {
	if e.x.Bounds.Has(quirk.JSONRounds) {
		return lualib.AppendJSONNumber(b, f)
	}
	return lualib.AppendExactJSONNumber(b, f)
}

func (e *jsonWriter) numberKey(f float64) string {
	if b, err := e.number(nil, f); err == nil && !e.x.Bounds.Has(quirk.JSONRounds) {
		return string(b)
	}
	return e.x.Bounds.Notation().Format(f)
}

func (e *jsonWriter) text(s string) {
	// Charge for the unescaped length now, and for any escapes once they are known.
	e.room(len(s) + 2)
	e.x.Must(e.x.Steps(len(s) / luastd.TextBytes))
	before := len(e.b)
	b, err := lualib.AppendJSONString(e.b, s)
	e.x.Must(err)
	e.b = b
	if more := len(e.b) - before - len(s) - 2; more > 0 {
		e.room(more)
		e.x.Must(e.x.Steps(more / luastd.TextBytes))
	}
}

func (e *jsonWriter) table(t *state.Table, depth int) {
	view := e.x.View
	n := t.Len(view)
	array := (n > 0 || t.IsList()) && t.Count(view) == n
	open, end := byte('{'), byte('}')
	if array {
		open, end = '[', ']'
	}
	e.room(2)
	e.b = append(e.b, open)
	number := "" // the previous numeric key, as a string
	for it, first := t.Iter(view), true; ; first = false {
		k, v, ok := it.Next()
		if !ok {
			break
		}
		if n, ok := k.(lua.LNumber); ok && !array {
			text := e.numberKey(float64(n))
			if text == number || t.GetString(view, text) != lua.LNil {
				Throwf(e.x.L, "json.encode: two keys are \"%s\" as texts", text)
			}
			number = text
		}
		e.room(2)
		if !first {
			e.b = append(e.b, ',')
		}
		if !array {
			e.key(k)
		}
		e.value(v, depth+1)
	}
	e.b = append(e.b, end)
}

func (e *jsonWriter) key(k lua.LValue) {
	switch k := k.(type) {
	case lua.LString:
		e.text(string(k))
	case lua.LNumber:
		e.text(e.numberKey(float64(k)))
	default:
		Throwf(e.x.L, "json.encode: a %s can't be a key", TypeName(k))
	}
	e.b = append(e.b, ':')
}

// jsonDecode implements json.decode(text). JSON null becomes nil, so null fields and
// elements are absent from the decoded table.
func jsonDecode(L *lua.LState) int {
	x := ThreadOf(L)
	d := jsonReader{x: x, out: lua.LNil}
	parse := lualib.ParseExactJSON
	if x.Bounds.Has(quirk.JSONRounds) {
		parse = lualib.ParseJSON
	}
	x.Must(parse(x, CheckString(L, 1), &d))
	x.Must(x.Settle())
	return luastd.Push(L, d.out)
}

// A jsonReader builds tables from the JSON parser's callbacks.
type jsonReader struct {
	x    *Thread
	out  lua.LValue
	open []jsonTable
}

type jsonTable struct {
	t   *state.Table
	n   int // number of array elements so far
	key string
	arr bool
}

func (d *jsonReader) add(v lua.LValue) error {
	if err := d.x.Steps(charge.IterSteps * 2); err != nil {
		return err
	}
	if last := len(d.open) - 1; last >= 0 {
		d.open[last].n++
	}
	return d.put(v)
}

// put stores v at the position of the most recently added value.
func (d *jsonReader) put(v lua.LValue) error {
	if len(d.open) == 0 {
		d.out = v
		return nil
	}
	top := &d.open[len(d.open)-1]
	if top.arr {
		return top.t.SetIndex(top.n, v)
	}
	return top.t.SetString(top.key, v)
}

func (d *jsonReader) Begin(arr bool) error {
	if err := cmp.Or(d.x.Memory(charge.TableBytes), d.x.Steps(4*charge.TableSteps)); err != nil {
		return err
	}
	t := d.x.Store.NewTable(0, 0)
	if err := d.add(t); err != nil {
		return err
	}
	d.open = append(d.open, jsonTable{t: t, arr: arr})
	return d.x.Settle()
}

func (d *jsonReader) End(arr bool) error {
	empty := arr && d.open[len(d.open)-1].n == 0
	d.open = d.open[:len(d.open)-1]
	if empty && !d.x.Bounds.Has(quirk.NoTableForms) {
		if err := d.put(d.x.Store.EmptyList()); err != nil {
			return err
		}
	}
	return d.x.Settle()
}

func (d *jsonReader) Null() error            { return d.add(lua.LNil) }
func (d *jsonReader) Bool(v bool) error      { return d.add(lua.LBool(v)) }
func (d *jsonReader) Number(f float64) error { return d.add(lua.LNumber(f)) }
func (d *jsonReader) String(s string) error  { return d.add(lua.LString(s)) }

func (d *jsonReader) Key(s string) error {
	d.open[len(d.open)-1].key = s
	return nil
}
