package vm

import (
	"math"
	"slices"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// An intrinsic is a fast path for a frequently called Go function. It handles common
// arguments directly in the registers, with the same results and charges as the Go
// function. For other arguments it falls back to interp.callGo.
type intrinsic func(m *interp, s *site, at, nargs int) int

// intrinsics is set by init, after the dialect.
var intrinsics map[*lua.LFunction]intrinsic

func setIntrinsics() {
	intrinsics = map[*lua.LFunction]intrinsic{
		dialect.Table.(*lua.LFunction):  (*interp).construct,
		dialect.Concat.(*lua.LFunction): (*interp).concat,
		dialect.Bound.(*lua.LFunction):  (*interp).bound,
		dialect.Rest.(*lua.LFunction):   (*interp).rest,
		Standard["type"]:                (*interp).typeOf,
	}
}

func (m *interp) bound(s *site, at, nargs int) int {
	if m.stack[at+1].ref != nil {
		return m.callGo(s.fn, at, nargs)
	}
	m.stack[at] = m.stack[at+1]
	return 1
}

// rest is the interpreter's only implementation of Dialect.Rest, since any number of values
// could overflow gopher-lua's stack.
func (m *interp) rest(_ *site, at, nargs int) int {
	m.Must(m.Steps(nargs))
	return copy(m.stack[at:], m.stack[at+1:at+1+nargs])
}

func (m *interp) typeOf(s *site, at, nargs int) int {
	if nargs == 0 || (nargs > window && !m.Bounds.Has(quirk.NoHeadroom)) { // so many might not fit in the headroom
		return m.callGo(s.fn, at, nargs)
	}
	m.stack[at].ref = m.stack[at+1].typeName()
	return 1
}

// typeName returns the result of Lua's type function.
func (v *value) typeName() lua.LValue {
	if v.ref == nil {
		return typeNames[lua.LTNumber]
	}
	if _, ok := state.TableOf(v.ref); ok {
		return typeNames[lua.LTTable]
	}
	return typeNames[v.ref.Type()]
}

func (m *interp) concat(s *site, at, nargs int) int {
	var short [128]byte
	operands := m.stack[at+1 : at+1+nargs]
	size := 0
	numbers := 0
	for i := range operands {
		switch v := operands[i].ref.(type) {
		case nil:
			size += luastd.NumberTextMax
			numbers++
		case lua.LString:
			size += len(v)
		default:
			size = math.MaxInt32
		}
		if size > len(short) {
			return m.callGo(s.fn, at, nargs)
		}
	}
	m.Must(luastd.ChargeConcat(Host{m.Thread}, size, numbers))
	text := short[:0]
	for i := range operands {
		if v, ok := operands[i].ref.(lua.LString); ok {
			text = append(text, v...)
		} else {
			text = m.Bounds.Notation().Append(text, operands[i].n)
		}
	}
	m.stack[at].ref = lua.LString(text)
	return 1
}

// construct is makeTable's intrinsic. A record constructor usually has the same keys every
// time, so the site caches their shape.
func (m *interp) construct(s *site, at, nargs int) int {
	fields := m.stack[at+2 : at+1+nargs]
	if !fitsTemplate(s.record, fields) {
		return m.constructUncached(s, at, nargs)
	}
	m.ChargeTable()
	t := m.Store.StartRecord(s.record)
	for i, slot := range s.record.Slots {
		t.Fill(slot, fields[2*i+1].stored())
	}
	m.stack[at].ref = t
	m.chargeFields(nargs + 1)
	return 1
}

// fitsTemplate reports whether fields forms a record with the shape of t. The slice holds
// alternating keys and values.
func fitsTemplate(t *state.Template, fields []value) bool {
	if t == nil {
		return false
	}
	for i, key := range t.Keys {
		if k, ok := fields[2*i].ref.(lua.LString); !ok || string(k) != key || fields[2*i+1].isNil() {
			return false
		}
	}
	return true
}

// constructUncached builds a table whose shape the site has not cached.
//
// Any record that could have fitted a template is built without a frame, as it would have
// been from the template. Under quirk.NoHeadroom, the call could otherwise overflow the stack
// on this node after it had succeeded on another.
func (m *interp) constructUncached(s *site, at, nargs int) int {
	fields := m.stack[at+2 : at+1+nargs]
	layout := m.stack[at+1].ref.(lua.LString)
	if isList(layout) && !m.Bounds.Has(quirk.NoHeadroom) {
		return m.constructList(s, at, nargs)
	}
	if !isRecord(layout, fields) {
		return m.callGo(s.fn, at, nargs)
	}
	t := m.NewTable(0, len(fields)/2)
	for i := 0; i < len(fields); i += 2 {
		m.Must(t.Set(fields[i].ref, fields[i+1].stored()))
	}
	if !s.tried {
		keys := make([]lua.LValue, len(fields)/2)
		for i := range keys {
			keys[i] = fields[2*i].ref
		}
		s.record, s.tried = t.Template(keys), true
	}
	m.stack[at].ref = t
	m.chargeFields(nargs + 1)
	return 1
}

// constructList builds a list without copying its values to gopher-lua's stack. Under quirk.NoHeadroom
// it must not be used, because that copy may overflow.
func (m *interp) constructList(s *site, at, nargs int) int {
	m.pushGo(s.fn)
	m.ChargeTable()
	m.stack[at].ref = m.newList(m.stack[at+2 : at+1+nargs])
	m.chargeFields(nargs + 1)
	m.calls--
	return 1
}

// newList returns a table with the given items. A short one without holes is built at once.
func (m *interp) newList(items []value) *state.Table {
	var short [8]lua.LValue
	if len(items) <= len(short) && !slices.ContainsFunc(items, func(v value) bool { return v.isNil() }) {
		for i := range items {
			short[i] = items[i].stored()
		}
		return m.Store.NewSequence(short[:len(items)])
	}
	t := m.Store.NewTable(len(items), 0)
	for i := range items {
		m.Must(t.SetItem(float64(i+1), items[i].stored()))
	}
	return t
}

// isList reports whether a constructor has a fixed, positive number of values, and no keys.
func isList(layout lua.LString) bool {
	for i := range len(layout) {
		if layout[i] != luacode.Item {
			return false
		}
	}
	return layout != ""
}

// isRecord reports whether a constructor has only distinct, short string keys, and no nil
// value. The slice holds alternating keys and values if the layout has only pairs.
func isRecord(layout lua.LString, fields []value) bool {
	for i := range len(layout) {
		if layout[i] != luacode.Pair {
			return false
		}
		key, ok := fields[2*i].ref.(lua.LString)
		if !ok || len(key) > state.TemplateKeyBytesMax || fields[2*i+1].isNil() {
			return false
		}
		for j := range i {
			if fields[2*j].ref.(lua.LString) == key {
				return false
			}
		}
	}
	return true
}
