package luafsm

// A lookup is a map that holds its first value itself. Most calls write one row, and so need no hashing or allocation.
type lookup[K comparable, V any] struct {
	used     bool
	firstKey K
	first    V
	rest     map[K]*V
}

// get returns the value of a key, or nil.
func (l *lookup[K, V]) get(key K) *V {
	if l.used && key == l.firstKey {
		return &l.first
	}
	return l.rest[key]
}

// add returns a zero value for a new key.
func (l *lookup[K, V]) add(key K) *V {
	if !l.used {
		l.used = true
		l.firstKey = key
		return &l.first
	}
	if l.rest == nil {
		l.rest = map[K]*V{}
	}
	v := new(V)
	l.rest[key] = v
	return v
}

// A scratch supplies a transaction's first few short slices without allocating them.
type scratch[T any] struct {
	items [8]T
	used  int
}

func (s *scratch[T]) take(n int) []T {
	if s.used+n > len(s.items) {
		return make([]T, n)
	}
	s.used += n
	return s.items[s.used-n : s.used : s.used]
}
