package luatext

import (
	"fmt"
	"iter"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

// A View is a table that stays in the encoding in which the cluster sent it, with its keys in the
// order in which they are printed. It is for values that are only printed, since Lua tables take forty
// times the memory. The Format functions, ResultsJSON, Printer.TableCell and this file accept one.
// Lua code must never receive one.
type View []byte

func (View) Type() lua.LValueType { return lua.LTTable }
func (View) String() string       { return "table" }

// textBytes estimates the size of the table as text, so that a buffer rarely has to grow.
func (t View) textBytes() int { return len(t) + len(t)/2 }

// ViewValue is like Decode, but returns a table as a View of b.
func ViewValue(b []byte) (lua.LValue, error) {
	r := codec.NewReader(b)
	v := readView(&r)
	if err := r.Err(); err != nil {
		return lua.LNil, fmt.Errorf("invalid response from the cluster: %w", err)
	}
	return v, nil
}

// ViewValues is like DecodeValues, but returns tables as Views of b.
func ViewValues(b []byte) ([]lua.LValue, error) {
	r := codec.NewReader(b)
	values := codec.List(&r, readView)
	return values, r.End()
}

// readView reads a value. It checks the encoding of a table, so reading a View cannot fail.
func readView(r *codec.Reader) lua.LValue {
	if r.Peek().IsTable() {
		return View(r.Raw())
	}
	v, err := decodeValue((*codec.Decoder)(r), 0)
	r.Refuse(err)
	return v
}

// An Entry is a key of a table and its value.
type Entry struct {
	Key, Value lua.LValue
	InSequence bool // the table has all keys from 1 to this one
}

// Entries iterates over a table or View in the order of TableKeys, beginning with the sequence.
// Any other value has no entries.
func Entries(table lua.LValue) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		switch t := table.(type) {
		case *lua.LTable:
			eachEntry(t, yield)
		case View:
			t.eachEntry(yield)
		}
	}
}

func eachEntry(t *lua.LTable, yield func(Entry) bool) {
	n, keys := TableKeys(t)
	for i := 1; i <= n; i++ {
		if !yield(Entry{Key: lua.LNumber(i), Value: luatable.Item(t, i), InSequence: true}) {
			return
		}
	}
	for _, k := range keys {
		if !yield(Entry{Key: k, Value: luatable.Get(t, k)}) {
			return
		}
	}
}

func (t View) eachEntry(yield func(Entry) bool) {
	r, size, isArray := t.open()
	inSequence := true
	for i := 1; i <= size; i++ {
		var key lua.LValue
		if isArray {
			key = lua.LNumber(i)
		} else {
			key = readView(&r)
			inSequence = inSequence && key == lua.LNumber(i)
		}
		if !yield(Entry{Key: key, Value: readView(&r), InSequence: inSequence}) {
			return
		}
	}
}

// AddKeys adds the keys of a table or View to a set.
func AddKeys(set map[lua.LValue]bool, table lua.LValue) {
	switch t := table.(type) {
	case *lua.LTable:
		luatable.ForEach(t, func(key, _ lua.LValue) { set[key] = true })
	case View:
		t.addKeys(set)
	}
}

func (t View) addKeys(set map[lua.LValue]bool) {
	r, size, isArray := t.open()
	for i := 1; i <= size; i++ {
		switch ahead := r; {
		case isArray:
			set[lua.LNumber(i)] = true
		case r.Peek() == codec.KindString && set[lua.LString(ahead.Bytes())]: // usual among records, and does not allocate
			r = ahead
		default:
			set[readView(&r)] = true
		}
		r.Raw()
	}
}

// open returns a reader at the first entry. The entries of an array have no keys.
func (t View) open() (r codec.Reader, size int, isArray bool) {
	r = codec.NewReader(t)
	if isArray = r.Peek() == codec.KindArray; isArray {
		size = r.Len()
	} else {
		size = r.MapLen()
	}
	return r, size, isArray
}

// Get returns table[key] for a table or View, ignoring any metatable. For any other value it returns nil.
func Get(table, key lua.LValue) lua.LValue {
	switch t := table.(type) {
	case *lua.LTable:
		return luatable.Get(t, key)
	case View:
		return t.get(key)
	}
	return lua.LNil
}

func (t View) get(key lua.LValue) lua.LValue {
	r, size, isArray := t.open()
	name, isName := key.(lua.LString)
	for i := 1; i <= size; i++ {
		var found bool
		switch {
		case isArray:
			found = key == lua.LNumber(i)
		case r.Peek() == codec.KindString: // compare it without allocating
			found = string(r.Bytes()) == string(name) && isName
		default:
			found = key == readView(&r)
		}
		if found {
			return readView(&r)
		}
		r.Raw()
	}
	return lua.LNil
}
