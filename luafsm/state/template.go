package state

import lua "github.com/yuin/gopher-lua"

// This file contains faster variants of NewTable. Any number passed as a value must come from the Number function.

// TemplateKeyBytesMax is the length of the longest key in a Template. Longer keys are
// counted in Store.Bytes.
const TemplateKeyBytesMax = longMin - 1

// TemplateKeysMax is the greatest number of keys in a Template.
const TemplateKeysMax = shapeKeysMax

// A Template is the shape shared by records with a given set of keys.
type Template struct {
	Keys   []string
	Slots  []int // for each key, the position of its value
	layout *layout
}

// NewTemplate returns the template for a few short, distinct keys. Its slots are in the keys' byte order.
func NewTemplate(names ...string) *Template {
	t := NewStore().NewTable(0, len(names))
	keys := make([]lua.LValue, len(names))
	for i, name := range names {
		t.set(stringKey(name), 0, lua.LTrue)
		keys[i] = lua.LString(name)
	}
	return t.Template(keys)
}

// Template returns t's template if t is a record with exactly the given keys, which must be
// distinct. Otherwise it returns nil.
func (t *Table) Template(keys []lua.LValue) *Template {
	c := t.at(nil)
	if c.wide || c.private || c.width() != len(keys) || c.count() != len(keys) {
		return nil
	}
	p := &Template{layout: c.layout}
	for _, k := range keys {
		s, ok := k.(lua.LString)
		if !ok || len(s) > TemplateKeyBytesMax {
			return nil
		}
		p.Keys, p.Slots = append(p.Keys, string(s)), append(p.Slots, c.find(stringKey(string(s))))
	}
	return p
}

// NewRecord is equivalent to NewTable and a Set for each of the template's keys. The values
// must be in slot order and not nil.
func (s *Store) NewRecord(p *Template, values []lua.LValue) *Table {
	t := s.startTable(p.layout, len(values))
	for slot, v := range values {
		t.Fill(slot, v)
	}
	return t
}

// StartRecord is like NewRecord, but the caller must call Fill for each slot before it uses the table.
func (s *Store) StartRecord(p *Template) *Table { return s.startTable(p.layout, len(p.Keys)) }

func (s *Store) startTable(l *layout, values int) *Table {
	c := s.newContent(s.epoch, l, values)
	c.used = uint8(values)
	s.Slots += uint64(values)
	s.changed = true
	return s.newTable(c)
}

// Fill sets a value of a table that StartRecord has returned. The value must not be nil.
func (t *Table) Fill(slot int, v lua.LValue) {
	if long := longBytes(v); long > 0 {
		s := t.Store()
		s.Bytes += long
		v = s.detachValue(v)
	}
	t.cur.Load().vals()[slot] = wordOf(v)
}

// NewSequence is like NewRecord, for a list of up to TemplateKeysMax values.
func (s *Store) NewSequence(values []lua.LValue) *Table {
	return s.NewRecord(&Template{layout: &noKeys}, values)
}
