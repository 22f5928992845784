// Package stored gives the readers of built-in objects the value at a path, whether the state is in this process or
// behind page queries. It runs no Lua.
package stored

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A Table is an object's state, or a table in that state.
type Table interface {
	Get(key string) Value
	Size() int // the number of entries
}

// A Value is a table or a scalar. Its accessors return zero for a value of another type.
type Value struct {
	Table  Table
	Scalar lua.LValue // lua.LNil if Table is set
}

// At returns the value at a path below v.
func (v Value) At(path ...string) Value {
	for _, key := range path {
		if v.Table == nil {
			return Value{Scalar: lua.LNil}
		}
		v = v.Table.Get(key)
	}
	return v
}

func (v Value) Exists() bool { return v.Table != nil || v.Scalar != lua.LNil }

func (v Value) Text() string {
	s, _ := v.Scalar.(lua.LString)
	return string(s)
}

func (v Value) Int() int64 {
	n, _ := v.Scalar.(lua.LNumber)
	return int64(n)
}

// Local is a table of a state machine, in a version or, if that is nil, as it is now.
type Local struct {
	table *state.Table
	view  *state.Version
}

// Of returns a value of a state machine. A table is a Local.
func Of(v lua.LValue, view *state.Version) Value {
	if table, ok := state.TableOf(v); ok {
		return Value{Table: Local{table, view}, Scalar: lua.LNil}
	}
	return Value{Scalar: v}
}

func (t Local) Get(key string) Value { return Of(t.table.GetString(t.view, key), t.view) }
func (t Local) Size() int            { return t.table.Count(t.view) }

// From returns a function that returns the entries from a key on, in order, and then nil.
func (t Local) From(key lua.LValue) func() (lua.LValue, Value) {
	entries := t.table.Range(t.view, key, false)
	return func() (lua.LValue, Value) {
		key, value, _ := entries.Next()
		return key, Of(value, t.view)
	}
}

// remote is a table that page queries read.
type remote struct {
	query func(command.PageQuery) (command.TablePage, error)
	err   *error
	path  command.Path
	size  int
}

// Query returns an object that is read with one page query for each key. The first error is stored in err, and all
// values are nil from then on. The object's own Size is not known.
func Query(query func(command.PageQuery) (command.TablePage, error), err *error) Value {
	return Value{Table: remote{query: query, err: err}, Scalar: lua.LNil}
}

func (t remote) Size() int { return t.size }

func (t remote) Get(key string) Value {
	v := Value{Scalar: lua.LNil}
	var page command.TablePage
	t.path = t.path.With(codec.AppendString(nil, key))
	if *t.err == nil {
		page, *t.err = t.query(command.PageQuery{Path: t.path})
	}
	switch r := codec.NewReader(page.Scalar); {
	case *t.err != nil:
	case page.Scalar == nil:
		t.size = page.Size
		v.Table = t
	case r.Peek() == codec.KindBool:
		v.Scalar = lua.LBool(r.Bool())
	case r.Peek() == codec.KindInt, r.Peek() == codec.KindFloat:
		v.Scalar = lua.LNumber(r.Number())
	case r.Peek() == codec.KindString:
		v.Scalar = lua.LString(r.String())
	}
	return v
}
