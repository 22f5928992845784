package signature

import (
	"maps"
	"slices"
)

// A Pool holds each different declaration once, for all scripts. Declarations refer to each other by
// name, so a script's Types still decides what they mean.
type Pool map[ID]*Shared

// Shared is an entry of a Pool: a declaration, or a script's whole Types. It is immutable.
type Shared struct {
	ID    ID
	Bytes int64 // for Types, without the declarations
	Type  Type  // of a declaration
	types Types
}

// Declaration returns the pool's copy of the type with a key, which it adds if necessary.
func (p Pool) Declaration(key string, t Type) *Shared {
	var h Hasher
	h.Text(key)
	h.Type(t)
	id := h.Sum()
	if p[id] == nil {
		p[id] = &Shared{ID: id, Bytes: t.Size(), Type: t}
	}
	return p[id]
}

// Share returns the pool's copy of types, which must not be modified, and the entries that make it up.
func (p Pool) Share(types Types) (shared Types, entries []*Shared) {
	keys := slices.Sorted(maps.Keys(types))
	var h Hasher
	for _, key := range keys {
		entry := p.Declaration(key, types[key])
		entries = append(entries, entry)
		h.ID(entry.ID)
	}
	id := h.Sum()
	if p[id] == nil {
		shared = make(Types, len(keys))
		for i, key := range keys {
			shared[key] = entries[i].Type
		}
		p[id] = &Shared{ID: id, Bytes: entryBytes * int64(len(keys)), types: shared}
	}
	return p[id].types, append(entries, p[id])
}
