package schema

import (
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A Pool holds each different table type once, for all scripts. Two tables of one pool are thus
// the same pointer exactly if they have the same ID, in whatever order they were added.
type Pool map[signature.ID]*table

// Shared is a table type in a Pool.
type Shared struct{ table *table }

// ID returns a hash of the type and of all that it reaches.
func (s Shared) ID() signature.ID { return s.table.id }

// Bytes returns the memory of the type, without the tables that it reaches.
func (s Shared) Bytes() int64 { return s.table.bytes }

// These estimates of memory count towards the setting code_bytes, so they are fixed by the machine version.
const (
	tableBytes   = 192
	fieldBytes   = 32
	typeBytes    = 224
	literalBytes = 24
	pointerBytes = 8
)

// Add adds a type from an earlier pool. The caller must also add the tables that it reaches.
func (p Pool) Add(s Shared) { p[s.table.id] = s.table }

// Share makes the types from one Compiler use the pool's tables. It returns all the tables that
// they reach, and the memory of the rest.
func (p Pool) Share(types []*Type) (tables []Shared, bytes int64) {
	s := sharing{pool: p, positions: map[*table]int{}}
	seen := map[*Type]bool{}
	for _, t := range types {
		if seen[t] {
			continue
		}
		seen[t] = true
		for _, of := range t.tables {
			s.visit(of)
		}
		s.redirect(t)
		bytes += t.size()
	}
	return s.all, bytes
}

// sharing finds the groups of tables that refer to each other, by Tarjan's algorithm. The ID of a table covers its whole group.
type sharing struct {
	pool      Pool
	stack     []*table
	positions map[*table]int // on the stack
	hasher    signature.Hasher
	all       []Shared
}

// visit returns the lowest position on the stack that t reaches.
func (s *sharing) visit(t *table) (low int) {
	if t.pooled() {
		return len(s.stack)
	}
	if at, open := s.positions[t]; open {
		return at
	}
	at := len(s.stack)
	s.positions[t] = at
	s.stack = append(s.stack, t)
	low = at
	t.eachType(func(part *Type) {
		for _, of := range part.tables {
			low = min(low, s.visit(of))
		}
	})
	if low == at {
		s.finish(s.stack[at:])
		s.stack = s.stack[:at]
	}
	return low
}

// finish gives the tables of a group their IDs, and adds those that the pool lacks.
func (s *sharing) finish(group []*table) {
	own := make([]signature.ID, len(group))
	var sum signature.ID // independent of the table at which the group was entered
	for i, t := range group {
		own[i] = t.hash(&s.hasher)
		sum.Hi += own[i].Hi
		sum.Lo += own[i].Lo
	}
	var added []*table
	for i, t := range group {
		s.hasher.ID(own[i])
		s.hasher.ID(sum)
		t.id = s.hasher.Sum()
		if s.pool[t.id] == nil {
			s.pool[t.id] = t
			added = append(added, t)
		}
		s.all = append(s.all, Shared{s.pool[t.id]})
	}
	for _, t := range added {
		t.bytes = int64(tableBytes + len(t.name) + fieldBytes*len(t.fields))
		t.eachType(func(part *Type) {
			s.redirect(part)
			t.bytes += part.size()
		})
	}
}

// redirect replaces the tables in t with those of the pool.
func (s *sharing) redirect(t *Type) {
	for _, list := range [][]*table{t.tables, t.variants} {
		for i, of := range list {
			list[i] = s.pool[of.id]
		}
	}
}

// pooled reports whether t has its ID.
func (t *table) pooled() bool { return t.id != signature.ID{} }

func (t *table) eachType(visit func(*Type)) {
	for _, f := range t.fields {
		visit(f.Type)
	}
	for _, o := range t.others {
		visit(o.key)
		visit(o.value)
	}
}

// hash covers all of t. Of the tables in its own group, which have no ID yet, it covers only the keys.
func (t *table) hash(h *signature.Hasher) signature.ID {
	h.ID(t.key)
	h.Text(t.name)
	h.Flags(t.open, t.list, t.positional)
	h.Int(int(t.form))
	h.Int(len(t.fields))
	for _, f := range t.fields {
		hashKey(h, f.key)
	}
	t.eachType(func(part *Type) { part.hash(h) })
	return h.Sum()
}

// hash adds t to h. The tags follow from its tables.
func (t *Type) hash(h *signature.Hasher) {
	h.Flags(t.any, t.alias != nil)
	if t.alias != nil {
		h.ID(t.alias.ID)
	} else {
		h.Type(t.text)
	}
	h.Int(int(t.scalars))
	h.Int(len(t.literals))
	for _, k := range t.literals {
		hashKey(h, k)
	}
	h.Int(len(t.tables))
	for _, of := range t.tables {
		h.ID(of.key)
		h.ID(of.id)
	}
}

func hashKey(h *signature.Hasher, k state.Key) {
	v := k.AsValue()
	h.Int(int(v.Kind))
	switch v.Kind {
	case state.StringKind:
		h.Text(k.Text())
	case state.NumberKind:
		h.Float(v.Number())
	case state.BooleanKind:
		h.Flags(k == keyOf(true))
	}
}

// size returns the memory of t, without its tables and its alias.
func (t *Type) size() int64 {
	n := int64(typeBytes + literalBytes*len(t.literals) + pointerBytes*(len(t.tables)+len(t.variants)))
	if t.alias == nil {
		n += t.text.PartsSize()
	}
	if t.tags != nil {
		n += t.tags.size()
	}
	return n
}
