package luafsm

import (
	"slices"

	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// An IndexSize describes one index of one object.
type IndexSize struct {
	Object  string
	Name    string
	Table   string // the object's field that holds the rows
	Entries int64
	Rows    int64 // of the table, including those that have no entry
	Bytes   int64 // as counted against the quota
}

// size returns what the table in a slot counts against the quota.
func (s slot) size() int64 {
	t := s.table(nil)
	if t == nil {
		return 0
	}
	return int64(state.EntryBytes+len(s.key)) + t.Size()
}

// LargestIndexes is like Largest, for the declared indexes.
func (m *Machine) LargestIndexes(most int) (list []IndexSize) {
	m.store.Section(sectionIndexes).Each(nil, func(key, v lua.LValue) bool {
		entries, ok := state.TableOf(v)
		if !ok {
			return true
		}
		bytes := int64(state.EntryBytes+len(key.String())) + entries.Size()
		at := len(list)
		for at > 0 && list[at-1].Bytes < bytes {
			at--
		}
		if at == most {
			return true
		}
		if size, declared := m.describeIndex(key.String()); declared {
			size.Entries = int64(entries.Count(nil))
			size.Bytes = bytes
			list = slices.Insert(list[:min(len(list), most-1)], at, size)
		}
		return true
	})
	return list
}

// describeIndex returns the names and the rows of the index with the given key, unless that is only staged.
func (m *Machine) describeIndex(key string) (size IndexSize, declared bool) {
	o, spec := m.roots.indexOwner(key)
	if o == nil {
		return size, false
	}
	ix := withSpec(m.prog.indexes(o), spec)
	if ix == nil {
		return size, false
	}
	size = IndexSize{Object: o.name, Name: ix.name, Table: ix.table}
	if rows := m.prog.x.rowsOf(o, ix.table); rows != nil {
		size.Rows = int64(rows.Count(nil))
	}
	return size, true
}
