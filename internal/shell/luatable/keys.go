package luatable

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// The hashed keys of a table are all but its small integers. gopher-lua lists them in order of
// first insertion, and a removed key that returns gets its old position. Here a removed key leaves
// that list in two steps:
//
//   - An iteration that meets it retires it, so that later ones need not look it up. It keeps its
//     position.
//   - Once most keys are removed ones, the next new key makes the table forget them.

const (
	// removedMax is the number of removed keys that even a small table remembers.
	removedMax = 1000
	// unretiredMax is the number of removed keys for which pairs does not add extras.
	unretiredMax = 8
)

// A keyHistory tracks the removed keys of a table. Positions refer to table.order.
type keyHistory struct {
	// retired has the positions of the retired keys, which hold LNil. gopher-lua no longer knows
	// these keys, so it appends one that returns. That reveals every return, even by RawSetString.
	retired map[lua.LValue]int
	gap     gap
	checked int // the number of positions that have been checked for returned keys

	// A key's rank is the position that it would have if no key had been forgotten. It lets a loop
	// continue while the table changes.
	ranks     []int // of the first positions
	forgotten int   // rank minus position, for the others
}

func (h *keyHistory) rank(position int) int {
	if position < len(h.ranks) {
		return h.ranks[position]
	}
	return position + h.forgotten
}

// position returns the first position with at least the given rank.
func (h *keyHistory) position(rank int) int {
	if rank-h.forgotten >= len(h.ranks) {
		return rank - h.forgotten
	}
	position, _ := slices.BinarySearch(h.ranks, rank)
	return position
}

// hashed returns the number of entries that have a hashed key.
func (t *table) hashed() int { return len(t.Dict) + len(t.StrDict) }

// lookUp returns the value of a hashed key.
func (t *table) lookUp(k lua.LValue) (v lua.LValue, ok bool) {
	if s, isString := k.(lua.LString); isString {
		v, ok = t.StrDict[string(s)]
	} else {
		v, ok = t.Dict[k]
	}
	return v, ok
}

func setHashed(t *lua.LTable, k, v lua.LValue) {
	parts := open(t)
	if parts.StrDict == nil && k.Type() == lua.LTString {
		parts.StrDict = map[string]lua.LValue{} // gopher-lua would reserve 32 entries
	}
	before := len(parts.Keys)
	t.RawSetH(k, v)
	if before < removedMax || len(parts.Keys) == before {
		return
	}
	if x := parts.extras(); x != nil {
		if _, returned := x.history.retired[k]; returned {
			return
		}
	}
	if removed := len(parts.order()) - parts.hashed(); removed > max(removedMax, parts.hashed()) {
		parts.forget()
	}
}

// setKeys replaces gopher-lua's list of keys.
func (t *table) setKeys(x *tableExtras, order []lua.LValue) {
	t.Keys = append([]lua.LValue{x}, order...)
	t.K2I = make(map[lua.LValue]int, len(order))
	for position, k := range order {
		t.place(k, position)
	}
}

// place puts a key at a position. The table must have extras.
func (t *table) place(k lua.LValue, position int) {
	t.Keys[1+position] = k
	t.K2I[k] = 1 + position
}

// order returns the hashed keys in order of insertion, with LNil for the retired ones. Others may
// have been removed too.
func (t *table) order() []lua.LValue {
	x := t.extras()
	if x == nil {
		return t.Keys
	}
	if 1+x.history.checked < len(t.Keys) {
		t.checkAppended(x)
	}
	return t.Keys[1:]
}

// checkAppended moves the retired keys that have returned from the end of the list to their positions.
func (t *table) checkAppended(x *tableExtras) {
	h := &x.history
	moved := false
	for _, k := range t.Keys[1+h.checked:] {
		if position, returned := h.retired[k]; returned {
			delete(h.retired, k)
			t.place(k, position)
			h.gap.fill(position)
			x.index.add(k)
			moved = true
			continue
		}
		if moved {
			t.place(k, h.checked)
		}
		x.index.noteKind(k)
		h.checked++
	}
	t.Keys = slices.Delete(t.Keys, 1+h.checked, len(t.Keys))
}

// retire retires a removed key. No key may have been added since the last call of order.
func (t *table) retire(x *tableExtras, k lua.LValue) {
	if x.history.retired == nil {
		x.history.retired = map[lua.LValue]int{}
	}
	slot := t.K2I[k]
	x.history.retired[k] = slot - 1
	t.Keys[slot] = lua.LNil
	delete(t.K2I, k)
	x.index.remove(k)
}

// forget drops the removed keys, except for the one from which a loop with next may continue.
func (t *table) forget() {
	x := t.ensureExtras()
	order := t.order()
	if position, ok := x.history.retired[x.index.lastUnordered]; ok {
		order[position] = x.index.lastUnordered
	}
	var kept []lua.LValue
	var ranks []int
	for position, k := range order {
		if _, present := t.lookUp(k); present || k == x.index.lastUnordered {
			kept = append(kept, k)
			ranks = append(ranks, x.history.rank(position))
		}
	}
	x.history = keyHistory{checked: len(kept), ranks: ranks, forgotten: x.history.rank(len(order)) - len(kept)}
	x.index.clear()
	t.setKeys(x, kept)
}

// rankOf returns the rank of a hashed key, or false if the table does not know the key.
func (t *table) rankOf(k lua.LValue) (int, bool) {
	x := t.extras()
	if x == nil {
		position, ok := t.K2I[k]
		return position, ok
	}
	t.checkAppended(x)
	if slot, ok := t.K2I[k]; ok {
		return x.history.rank(slot - 1), true
	}
	position, ok := x.history.retired[k]
	return x.history.rank(position), ok
}

// hashedFrom returns the first entry with a hashed key of at least the rank from. If there is none,
// the key is LNil.
func (t *table) hashedFrom(from int) (k, v lua.LValue, rank int) {
	if t.extras() == nil && len(t.Keys)-t.hashed() <= unretiredMax {
		for rank := from; rank < len(t.Keys); rank++ {
			if v, ok := t.lookUp(t.Keys[rank]); ok {
				return t.Keys[rank], v, rank
			}
		}
		return lua.LNil, lua.LNil, 0
	}
	x := t.ensureExtras()
	order := t.order()
	position := x.history.position(from)
	for {
		position = x.history.gap.skip(order, position, 1)
		if position >= len(order) {
			return lua.LNil, lua.LNil, 0
		}
		if v, ok := t.lookUp(order[position]); ok {
			return order[position], v, x.history.rank(position)
		}
		t.retire(x, order[position])
	}
}
