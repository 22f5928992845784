package luatable

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

const (
	// smallLimit bounds the small integers: the keys from 1 that may be in a table's array, and
	// that pairs visits first. Larger ones are hashed, like any other key.
	smallLimit = 1 << 18
	// slotsPerKey is how far the array may grow for one key. Such a step takes as much memory as
	// gopher-lua's smallest array.
	slotsPerKey = 32
	// slotsPerKeyMax is how thin an array may become, through removals, and still grow.
	slotsPerKeyMax = 2 * slotsPerKey
)

func init() { lua.MaxArrayIndex = smallLimit }

// smallInteger returns k as a small integer, or 0 if it is none.
func smallInteger(k lua.LValue) int {
	if n, ok := k.(lua.LNumber); ok && n >= 1 && n < smallLimit && n == lua.LNumber(int(n)) {
		return int(n)
	}
	return 0
}

// scattered holds the small integer keys that are too far apart for the array. All of them are
// more than slotsPerKey beyond its end.
type scattered struct {
	// keys is sorted. Inserting is cheap, because smallLimit/slotsPerKey keys move to the array.
	keys   []int32
	values map[int32]lua.LValue
}

func (s *scattered) set(i int32, v lua.LValue) {
	if s.values == nil {
		s.values = map[int32]lua.LValue{}
	}
	s.values[i] = v
	switch n := len(s.keys); {
	case n == len(s.values): // the key is not new
	case n == 0 || i > s.keys[n-1]:
		s.keys = append(s.keys, i)
	default:
		at, _ := slices.BinarySearch(s.keys, i)
		s.keys = slices.Insert(s.keys, at, i)
	}
}

func (s *scattered) remove(i int32) {
	delete(s.values, i)
	if len(s.keys) > 1 && s.keys[0] == i { // the head of a queue
		s.keys = s.keys[1:]
	} else if at, found := slices.BinarySearch(s.keys, i); found {
		s.keys = slices.Delete(s.keys, at, at+1)
	}
}

// integer returns the value of a small integer key.
func (t *table) integer(i int) lua.LValue {
	if i <= len(t.Array) {
		return t.Array[i-1]
	}
	if x := t.extras(); x != nil {
		if v, ok := x.scattered.values[int32(i)]; ok {
			return v
		}
	}
	return lua.LNil
}

// setInteger assigns a small integer key.
func (t *table) setInteger(i int, v lua.LValue) {
	switch x := t.extras(); {
	case i <= len(t.Array):
		t.Array[i-1] = v
		if isNil(v) {
			t.trim()
		} else if x != nil {
			x.arrayGap.fill(i - 1)
		}
	case !isNil(v):
		t.setBeyondArray(i, v)
	case x != nil:
		x.scattered.remove(int32(i))
	}
}

func (t *table) setBeyondArray(i int, v lua.LValue) {
	if i > cap(t.Array) && t.reaches(i, 1) && t.thin() {
		t.scatter()
	}
	if t.reaches(i, 1) {
		t.extend(i, v)
	} else {
		t.ensureExtras().scattered.set(int32(i), v)
	}
	if x := t.extras(); x != nil {
		t.gather(&x.scattered)
	}
}

// reaches reports whether a number of keys justifies extending the array to the key last.
func (t *table) reaches(last, keys int) bool { return last-len(t.Array) <= keys*slotsPerKey }

// extend makes v, at key i, the array's last value.
func (t *table) extend(i int, v lua.LValue) {
	if t.Array == nil {
		t.Array = make([]lua.LValue, 0, slotsPerKey)
	}
	for len(t.Array) < i-1 {
		t.Array = append(t.Array, lua.LNil)
	}
	t.Array = append(t.Array, v)
}

// trim removes the holes at the end of the array.
func (t *table) trim() {
	n := len(t.Array)
	for n > 0 && isNil(t.Array[n-1]) {
		n--
	}
	t.Array = t.Array[:n]
	if x := t.extras(); x != nil {
		x.arrayGap.to = min(x.arrayGap.to, n)
	}
}

// thin reports whether the array consists almost entirely of holes, as a queue's does after a while.
func (t *table) thin() bool {
	missing := len(t.Array) / slotsPerKeyMax
	for i := len(t.Array) - 1; i >= 0 && missing > 0; i-- {
		if !isNil(t.Array[i]) {
			missing--
		}
	}
	return missing > 0
}

// scatter replaces the array with one that has only the keys within its reach.
func (t *table) scatter() {
	x := t.ensureExtras()
	for i, v := range t.Array {
		if !isNil(v) {
			x.scattered.set(int32(i+1), v)
		}
	}
	t.Array = nil
	x.arrayGap = gap{}
	t.gather(&x.scattered)
}

// gather moves the scattered keys that are within its reach to the array.
func (t *table) gather(s *scattered) {
	if len(s.keys) == 0 {
		return
	}
	if last := int(s.keys[len(s.keys)-1]); t.reaches(last, len(s.keys)) {
		t.Array = slices.Grow(t.Array, last-len(t.Array))
		for _, i := range s.keys {
			t.extend(int(i), s.values[i])
		}
		*s = scattered{}
	}
	for len(s.keys) > 0 && t.reaches(int(s.keys[0]), 1) {
		i := s.keys[0]
		t.extend(int(i), s.values[i])
		s.remove(i)
	}
}

// skipHoles is gap.skip for the array.
func (t *table) skipHoles(start, step int) int {
	if x := t.extras(); x != nil {
		return x.arrayGap.skip(t.Array, start, step)
	}
	var found gap
	at := found.skip(t.Array, start, step)
	if found != (gap{}) {
		t.ensureExtras().arrayGap = found
	}
	return at
}

// integerAfter returns the lowest small integer key above i, or 0.
func (t *table) integerAfter(i int) int {
	if at := t.skipHoles(i, 1); at < len(t.Array) {
		return at + 1
	}
	if x := t.extras(); x != nil {
		if at, _ := slices.BinarySearch(x.scattered.keys, int32(i+1)); at < len(x.scattered.keys) {
			return int(x.scattered.keys[at])
		}
	}
	return 0
}

// integerBefore returns the highest small integer key below i, or 0.
func (t *table) integerBefore(i int) int {
	if x := t.extras(); x != nil {
		if at, _ := slices.BinarySearch(x.scattered.keys, int32(i)); at > 0 {
			return int(x.scattered.keys[at-1])
		}
	}
	candidates := min(max(i-1, 0), len(t.Array))
	return t.skipHoles(candidates-1, -1) + 1
}

// Len returns the length of t. Lua leaves the length of a list with nil holes
// unspecified. To match replicated code, a hole among the first 64 elements ends the list.
func Len(t *lua.LTable) int {
	const exact = 64
	n := open(t).integerBefore(smallLimit)
	present := min(n, exact)
	head := open(t).Array
	for i := range present {
		if i == len(head) || isNil(head[i]) {
			return i
		}
	}
	absent := n + 1
	for !isNil(Item(t, absent)) { // the sequence continues in the hash part
		present = absent
		absent *= 2
	}
	for absent-present > 1 {
		if i := (present + absent) / 2; isNil(Item(t, i)) {
			absent = i
		} else {
			present = i
		}
	}
	return present
}

// Remove removes t[at] from a list of length n, and moves the later items down.
func Remove(t *lua.LTable, at, n int) lua.LValue {
	removed := Item(t, at)
	if parts := open(t); n <= len(parts.Array) {
		copy(parts.Array[at-1:], parts.Array[at:n])
		if x := parts.extras(); x != nil {
			x.arrayGap = gap{}
		}
	} else {
		for i := at; i < n; i++ {
			SetItem(t, i, Item(t, i+1))
		}
	}
	SetItem(t, n, lua.LNil)
	return removed
}
