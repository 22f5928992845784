package luafsm

import (
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/luafsm/internal/schema"
	"github.com/syncsh/syncsh/raft"
	lua "github.com/yuin/gopher-lua"
)

// A declaredType is what an object's schema says about a path in its state.
type declaredType struct {
	value      *schema.Type // the type of the value at the path, or nil
	parentForm codec.Form   // the form of the table that contains the value
}

// declaredAt returns what the code in effect declares for a path, which starts with an object's name.
func (w *watches) declaredAt(path []lua.LValue) declaredType {
	object := path[0].String()
	at := declaredType{value: w.m.code.schemaOf(w.m.roots.named(object))}
	if at.value == nil {
		return at
	}
	value := w.m.store.Root().GetString(nil, object)
	for i := 1; i < len(path); i++ {
		if i > 1 {
			value = fieldOf(value, path[i-1])
		}
		table := at.value.Of(nil, value)
		at = declaredType{table.At(path[i]), table.Form()}
	}
	return at
}

// hint returns Change.Form for a change that stores a value at the path.
func (d declaredType) hint(value lua.LValue) codec.Form {
	if d.parentForm == codec.KeyedForm || (d.parentForm == codec.ListForm && value == lua.LNil) {
		return d.parentForm
	}
	return codec.AnyForm
}

// reportChangedForms reports again each watched table whose forms may differ from those before the deploy.
// These reports replace the deploy's own changes to those tables, because the changes have the old forms.
func (m *Machine) reportChangedForms(old deployment) {
	w := m.watches
	if w == nil || m.current.dry {
		return
	}
	resend := map[*Watch]bool{}
	earlier := len(w.changes)
	var visit func(p *place, value lua.LValue, now, was *schema.Type)
	visit = func(p *place, value lua.LValue, now, was *schema.Type) {
		if value.Type() != lua.LTUserData || now == was {
			return
		}
		if p.watch != nil && !schema.SameForms(now, was) {
			resend[p.watch] = true
			w.report(p.watch, nil, value, declaredType{value: now})
		}
		for _, sub := range p.children() {
			visit(sub, fieldOf(value, sub.key), now.Of(nil, value).At(sub.key), was.Of(nil, value).At(sub.key))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(w.objects)) {
		if w.Wants(name) {
			visit(w.objects[name], m.store.Root().GetString(nil, name), m.code.schemaOf(m.roots.named(name)), old.code.schemaOf(old.roots.named(name)))
		}
	}
	if len(resend) > 0 {
		kept := slices.DeleteFunc(w.changes[:earlier], func(c Change) bool { return resend[c.Watch] && c.Index == raft.Index(m.current.index) })
		w.changes = append(kept, w.changes[earlier:]...)
	}
}
