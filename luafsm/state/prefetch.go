package state

import lua "github.com/yuin/gopher-lua"

const (
	// PrefetchMax is the most keys that Prefetch takes.
	PrefetchMax = 32
	// uncachedMin is the number of named keys from which a table is unlikely to fit the CPU's cache.
	uncachedMin = 1 << 15
)

// Prefetch loads into the CPU's cache the entries for some keys in the large table that was
// written last, if one was since the last call; otherwise it does not call list. A lookup in such
// a table is a chain of cache misses. Prefetch descends for all keys together, one level at a
// time, so that their misses overlap.
//
// It changes nothing, so it may guess: it compares only the heads of keys.
func (s *Store) Prefetch(list func(keys *[PrefetchMax][]byte) int) {
	root := s.uncached
	if s.uncached = nil; root == nil || list == nil {
		return
	}
	var nodes [PrefetchMax]*node
	var items [PrefetchMax]*item
	keys, sum := &s.prefetch.keys, uint64(0)
	count := list(keys)
	for i := range count {
		nodes[i] = root
	}
	for more := true; more; {
		more = false
		for _, n := range nodes[:count] {
			if n != nil && n.heads != nil {
				sum += n.heads[0] + n.heads[8] + n.heads[16] + n.heads[24] + n.heads[nodeMax-1]
			}
		}
		for i, n := range nodes[:count] {
			if nodes[i] = nil; n == nil || n.heads == nil {
				continue
			}
			h, _ := n.head(stringKey(string(keys[i])))
			if j := n.rank(h); j < len(n.items) && n.heads[j] == h {
				items[i] = &n.items[j]
			} else if n.kids != nil {
				nodes[i], more = n.kids[j], true
			}
		}
	}
	for _, it := range items[:count] {
		if it != nil {
			sum += it.key.n
		}
	}
	for _, it := range items[:count] {
		if it == nil || it.key.s == "" {
			continue
		}
		sum += uint64(it.key.s[0])
		if n, ok := it.val.(lua.LNumber); ok && n > 0 {
			sum++
		} else if t, ok := TableOf(it.val); ok {
			sum += t.cur.Load().epoch
		}
	}
	clear(keys[:count])
	s.prefetch.sum = sum
}
