package shell

import (
	"math"
	"runtime"
	"sync"
	"weak"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/state"
)

// openOrdered defines the Lua functions next, table.range, table.size and table.equal,
// which behave as they do in replicated code.
func (s *Session) openOrdered(l *lua.LState) {
	setFunctions(l, l.G.Global, luastd.Library{"next": s.luaNext})
	setFunctions(l, l.GetGlobal("table").(*lua.LTable), luastd.Tables(hostOf, func(l *lua.LState, v lua.LValue) (luastd.Table, bool) {
		t, ok := s.tableIn(l, v)
		return sorted{t}, ok
	}))
}

// tableIn returns v if it is a table, or a copy of the state if v is an object.
func (s *Session) tableIn(l *lua.LState, v lua.LValue) (*lua.LTable, bool) {
	if p := proxyIn(v); p != nil {
		var err error
		v, err = s.read(l, p.name)
		s.must(l, err)
	}
	t, ok := v.(*lua.LTable)
	return t, ok
}

func (s *Session) luaNext(l *lua.LState) int {
	t, ok := s.tableIn(l, l.Get(1))
	if !ok {
		luastd.WrongType(hostOf(l), l, 1, "table")
	}
	k, err := sorted{t}.next(l.Get(2))
	hostOf(l).Must(err)
	if k == lua.LNil {
		return Return(l, lua.LNil)
	}
	return Return(l, k, t.RawGet(k))
}

// sorted presents a gopher-lua table in the key order of replicated tables.
type sorted struct{ t *lua.LTable }

func (s sorted) Get(k lua.LValue) lua.LValue { return s.t.RawGet(k) }
func (s sorted) Size() int                   { return luacode.Entries(s.t) }

func (s sorted) Each(yield func(k, v lua.LValue) bool) {
	for k, v := s.t.Next(lua.LNil); k != lua.LNil && yield(k, v); k, v = s.t.Next(k) {
	}
}

func (s sorted) Walk(from, _ lua.LValue, reverse bool) func() (k, v lua.LValue, ok bool) {
	inclusive := true
	return func() (k, v lua.LValue, ok bool) {
		if k = from; !inclusive || s.t.RawGet(k) == lua.LNil {
			k = s.neighbor(from, reverse)
		}
		if k == lua.LNil {
			return k, k, false
		}
		from, inclusive = k, false
		return k, s.t.RawGet(k), true
	}
}

// neighbor returns the boolean, number or string key that follows k, or precedes k if
// reverse is true. If k is LNil, it returns the first or last key. It returns LNil if there
// is no such key.
func (s sorted) neighbor(k lua.LValue, reverse bool) lua.LValue {
	index := indexOf(s.t)
	for {
		hashed := index.neighbor(k, reverse)
		if found := s.inArray(k, hashed, reverse); found != lua.LNil {
			return found
		}
		if k = hashed; k == lua.LNil || s.t.RawGet(k) != lua.LNil {
			return k
		}
	}
}

// inArray returns the array part's first key in the open interval (from, to).
func (s sorted) inArray(from, to lua.LValue, reverse bool) lua.LValue {
	array := luacode.Array(s.t)
	position := func(k lua.LValue, open float64) float64 {
		switch k := k.(type) {
		case lua.LBool:
			return 0
		case lua.LNumber:
			return min(max(float64(k), 0), float64(len(array)+1))
		case lua.LString:
			return float64(len(array) + 1)
		}
		return open
	}
	if reverse {
		from, to = to, from
	}
	low, high := int(position(from, 0))+1, int(math.Ceil(position(to, float64(len(array)+1))))-1
	for step := 0; step <= high-low; step++ {
		i := low + step
		if reverse {
			i = high - step
		}
		if array[i-1] != lua.LNil {
			return lua.LNumber(i)
		}
	}
	return lua.LNil
}

// next returns the key after k. The order is: the sequence 1..n, the other boolean, number
// and string keys in sorted order, and then any remaining keys in insertion order.
func (s sorted) next(k lua.LValue) (lua.LValue, error) {
	index := indexOf(s.t)
	if k == lua.LNil || luastd.Ordered(k) {
		if index != nil && index.early {
			k = index.sequenceFirst(s, k)
		} else {
			k = s.neighbor(k, false)
		}
		if k != lua.LNil || index == nil {
			return k, nil
		}
		k = index.neighbor(lua.LNil, true)
	} else if index == nil {
		index = newKeyIndex() // so that Next reports the invalid key
	}
	for {
		next, _, ok, err := index.keys.Next(nil, k)
		if !ok || s.t.RawGet(next) != lua.LNil {
			return next, err
		}
		k = next
	}
}

// A keyIndex is a sorted index of every key that a table's hash part has ever held.
// gopher-lua's key list is append-only, so the index is updated incrementally.
type keyIndex struct {
	keys  *state.Table
	count int  // number of entries of gopher-lua's key list already indexed
	early bool // the table has had a boolean key, or a number key that is not a positive integer

	// last caches the most recent result of sequenceFirst, and length is the sequence
	// length at that time. Without them, a loop over Lua's next would recount the sequence
	// at every step.
	last   lua.LValue
	length int
}

func newKeyIndex() *keyIndex { return &keyIndex{keys: state.NewStore().NewTable(0, 0)} }

// indexes holds the *keyIndex of each live table, keyed by a weak.Pointer to the table.
var indexes sync.Map

// indexOf returns the up-to-date index of t, or nil if t has never had a hash part.
func indexOf(t *lua.LTable) *keyIndex {
	keys := luacode.HashKeys(t)
	if len(keys) == 0 {
		return nil
	}
	id := weak.Make(t)
	found, ok := indexes.Load(id)
	if !ok {
		found = newKeyIndex()
		indexes.Store(id, found)
		runtime.AddCleanup(t, func(id weak.Pointer[lua.LTable]) { indexes.Delete(id) }, id)
	}
	x := found.(*keyIndex)
	for _, k := range keys[x.count:] {
		_ = x.keys.Set(k, lua.LTrue) // fails only for nil and NaN, which cannot be keys
		x.early = x.early || k.Type() == lua.LTBool || k.Type() == lua.LTNumber && listIndex(k) == 0
	}
	x.count = len(keys)
	return x
}

// neighbor is like sorted.neighbor, but searches the index, which includes removed keys.
func (x *keyIndex) neighbor(k lua.LValue, reverse bool) lua.LValue {
	if x == nil {
		return lua.LNil
	}
	r := x.keys.Range(nil, k, reverse)
	found, _, ok := r.Next()
	if ok && found == k {
		found, _, _ = r.Next()
	}
	return found
}

// sequenceFirst returns the key after k, ordering the sequence 1..n before all other keys.
func (x *keyIndex) sequenceFirst(s sorted, k lua.LValue) lua.LValue {
	i := listIndex(k)
	switch {
	case k == lua.LNil && item(s.t, 1) != lua.LNil: // fast path, so that next(t) == nil does not scan the sequence
		x.last = nil
		return lua.LNumber(1)
	case k != x.last || k == lua.LNil:
		x.length = 0
	case 0 < i && i <= x.length && item(s.t, i) == lua.LNil:
		x.length = i - 1
	case 0 < i && i < x.length && item(s.t, i+1) == lua.LNil:
		x.length = i
	}
	for item(s.t, x.length+1) != lua.LNil {
		x.length++
	}
	if 0 < i && i < x.length {
		x.last = lua.LNumber(i + 1)
		return x.last
	}
	if 0 < i && i <= x.length+1 { // k is the last element of the sequence, or is the removed last element
		k = lua.LNil
	}
	for {
		k = s.neighbor(k, false)
		if i := listIndex(k); i == 0 || i > x.length {
			x.last = k
			return k
		}
	}
}

// listIndex returns k as a list position, or 0 if k is not a positive integer.
func listIndex(k lua.LValue) int {
	if f, ok := k.(lua.LNumber); ok && f >= 1 && f <= 1<<53 && float64(f) == math.Trunc(float64(f)) {
		return int(f)
	}
	return 0
}
