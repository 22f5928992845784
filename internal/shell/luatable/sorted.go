package luatable

import (
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/state"
)

// Sorted presents a table in the key order of replicated tables. It implements luastd.Table.
type Sorted struct{ Table *lua.LTable }

func (s Sorted) Get(k lua.LValue) lua.LValue           { return Get(s.Table, k) }
func (s Sorted) Size() int                             { return Size(s.Table) }
func (s Sorted) Each(yield func(k, v lua.LValue) bool) { Pairs(s.Table)(yield) }

func (s Sorted) Walk(from, _ lua.LValue, reverse bool) func() (k, v lua.LValue, ok bool) {
	inclusive := true
	return func() (k, v lua.LValue, ok bool) {
		if k = from; !inclusive || s.Get(k) == lua.LNil {
			k = s.neighbor(from, reverse)
		}
		if k == lua.LNil {
			return k, k, false
		}
		from, inclusive = k, false
		return k, s.Get(k), true
	}
}

// neighbor returns the boolean, number or string key that follows k, or precedes k if
// reverse is true. If k is LNil, it returns the first or last key. It returns LNil if there
// is no such key.
func (s Sorted) neighbor(k lua.LValue, reverse bool) lua.LValue {
	t := open(s.Table)
	hashed := t.hashedNeighbor(k, reverse)
	i := t.integerNeighbor(k, reverse)
	if i == 0 {
		return hashed
	}
	var integer lua.LValue = lua.LNumber(i)
	if isNil(hashed) {
		return integer
	}
	if greater := luastd.CompareKeys(integer, hashed) > 0; greater == reverse {
		return integer
	}
	return hashed
}

// integerNeighbor is like Sorted.neighbor for the small integer keys. It returns 0 if there is none.
func (t *table) integerNeighbor(k lua.LValue, reverse bool) int {
	at := 0.0 // booleans sort before numbers
	switch k := k.(type) {
	case lua.LNumber:
		at = min(max(float64(k), 0), smallLimit)
	case lua.LString:
		at = smallLimit
	case *lua.LNilType:
		if reverse {
			at = smallLimit
		}
	}
	if reverse {
		return t.integerBefore(int(math.Ceil(at)))
	}
	return t.integerAfter(int(at))
}

// hashedNeighbor is like Sorted.neighbor for the hashed keys.
func (t *table) hashedNeighbor(k lua.LValue, reverse bool) lua.LValue {
	if t.hashed() == 0 {
		return lua.LNil
	}
	x := t.ensureExtras()
	t.updateIndex(x)
	for {
		k = x.index.neighbor(k, reverse)
		if _, present := t.lookUp(k); present || isNil(k) {
			return k
		}
		t.retire(x, k)
	}
}

// Next returns the key after k. The order is: the sequence 1..n, the other boolean, number
// and string keys in sorted order, and then any remaining keys in insertion order.
func (s Sorted) Next(k lua.LValue) (lua.LValue, error) {
	t := open(s.Table)
	if !isNil(k) && !luastd.Ordered(k) {
		rank, ok := t.rankOf(k)
		if !ok {
			return lua.LNil, state.ErrNext
		}
		return t.unorderedFrom(rank + 1), nil
	}
	if len(t.Keys) == 0 {
		return s.neighbor(k, false), nil
	}
	x := t.ensureExtras()
	t.checkAppended(x)
	if x.index.early {
		k = x.index.sequenceFirst(s, k)
	} else {
		k = s.neighbor(k, false)
	}
	if isNil(k) && x.index.unordered {
		k = t.unorderedFrom(0)
	}
	return k, nil
}

// unorderedFrom returns the first key of at least the given rank that can't be sorted, such as a
// table, or LNil.
func (t *table) unorderedFrom(rank int) lua.LValue {
	k, _, rank := t.hashedFrom(rank)
	for luastd.Ordered(k) {
		k, _, rank = t.hashedFrom(rank + 1)
	}
	if !isNil(k) {
		t.ensureExtras().index.lastUnordered = k
	}
	return k
}

// A keyIndex sorts the hashed keys of a table, including the removed ones that are not yet retired.
type keyIndex struct {
	keys  *state.Table // nil until the order is needed
	count int          // the number of positions that are indexed

	early         bool       // the table has had a boolean key, or a number key that is not a positive integer
	unordered     bool       // the table has had a key that can't be sorted
	lastUnordered lua.LValue // the last such key that Next returned, or nil

	// last caches the most recent result of sequenceFirst, and length is the sequence
	// length at that time. Without them, a loop over Lua's next would recount the sequence
	// at every step.
	last   lua.LValue
	length int
}

// updateIndex adds the new keys to the index.
func (t *table) updateIndex(x *tableExtras) {
	if x.index.keys == nil {
		x.index.keys = state.NewStore().NewTable(0, 0)
	}
	order := t.order()
	for _, k := range order[x.index.count:] {
		x.index.add(k)
	}
	x.index.count = len(order)
}

// noteKind records whether a new key needs special treatment in Next.
func (x *keyIndex) noteKind(k lua.LValue) {
	x.early = x.early || k.Type() == lua.LTBool || (k.Type() == lua.LTNumber && listIndex(k) == 0)
	x.unordered = x.unordered || !luastd.Ordered(k)
}

func (x *keyIndex) add(k lua.LValue)    { x.set(k, lua.LTrue) }
func (x *keyIndex) remove(k lua.LValue) { x.set(k, lua.LNil) }

func (x *keyIndex) set(k, v lua.LValue) {
	if x.keys != nil && luastd.Ordered(k) {
		_ = x.keys.Set(k, v) // fails only for nil and NaN, which are not ordered
	}
}

// clear makes updateIndex start over.
func (x *keyIndex) clear() {
	x.keys = nil
	x.count = 0
}

// neighbor is like Sorted.neighbor, but searches the index.
func (x *keyIndex) neighbor(k lua.LValue, reverse bool) lua.LValue {
	r := x.keys.Range(nil, k, reverse)
	found, _, ok := r.Next()
	if ok && found == k {
		found, _, _ = r.Next()
	}
	return found
}

// sequenceFirst returns the key after k, ordering the sequence 1..n before all other keys.
func (x *keyIndex) sequenceFirst(s Sorted, k lua.LValue) lua.LValue {
	i := listIndex(k)
	switch {
	case k == lua.LNil && Item(s.Table, 1) != lua.LNil: // fast path, so that next(t) == nil does not scan the sequence
		x.last = nil
		return lua.LNumber(1)
	case k != x.last || k == lua.LNil:
		x.length = 0
	case 0 < i && i <= x.length && Item(s.Table, i) == lua.LNil:
		x.length = i - 1
	case 0 < i && i < x.length && Item(s.Table, i+1) == lua.LNil:
		x.length = i
	}
	for Item(s.Table, x.length+1) != lua.LNil {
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
