package state

import lua "github.com/yuin/gopher-lua"

const (
	// PrefetchMax is the maximum number of keys that Prefetch accepts.
	PrefetchMax = 32
	// uncachedMin is the number of non-index keys at which a table probably exceeds the CPU
	// cache.
	uncachedMin = 1 << 15
)

// Prefetch loads entries of the most recently written large table into the CPU cache. The
// list callback supplies their keys. It is not called if no large table was written since
// the last Prefetch.
//
// A lookup in a large table is a chain of cache misses. Prefetch descends the tree for all
// keys together, one level at a time, so that their misses overlap. It compares only
// abbreviated keys, since loading a wrong entry is harmless.
func (s *Store) Prefetch(list func(keys *[PrefetchMax][]byte) int) {
	root := s.uncached
	if s.uncached = nil; root == nil || list == nil || s.NoFastPaths {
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
			if n != nil && n.abbr != nil {
				sum += n.heads[0] + n.heads[8] + n.heads[16] + n.heads[24] + n.heads[nodeMax-1]
			}
		}
		for i, n := range nodes[:count] {
			if nodes[i] = nil; n == nil || n.abbr == nil {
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
