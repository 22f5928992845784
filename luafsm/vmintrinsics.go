package luafsm

import (
	"math"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// An intrinsic is a fast path for a frequently called Go function. It handles common
// arguments directly in the registers, with the same results and charges as the Go
// function. For other arguments it falls back to vm.callGo.
type intrinsic func(m *vm, s *site, at, nargs int) int

// intrinsics is set by init, after the dialect.
var intrinsics map[*lua.LFunction]intrinsic

func setIntrinsics() {
	intrinsics = map[*lua.LFunction]intrinsic{
		dialect.Table.(*lua.LFunction):  (*vm).construct,
		dialect.Concat.(*lua.LFunction): (*vm).concat,
		dialect.Bound.(*lua.LFunction):  (*vm).bound,
		dialect.Rest.(*lua.LFunction):   (*vm).rest,
		sharedFunctions["type"]:         (*vm).typeOf,
	}
}

func (m *vm) bound(s *site, at, nargs int) int {
	if m.stack[at+1].ref != nil {
		return m.callGo(s.fn, at, nargs)
	}
	m.stack[at] = m.stack[at+1]
	return 1
}

func (m *vm) rest(_ *site, at, nargs int) int {
	m.must(m.Steps(nargs))
	return copy(m.stack[at:], m.stack[at+1:at+1+nargs])
}

func (m *vm) typeOf(s *site, at, nargs int) int {
	if nargs == 0 {
		return m.callGo(s.fn, at, nargs)
	}
	kind := lua.LTNumber
	if _, ok := state.TableOf(m.stack[at+1].ref); ok {
		kind = lua.LTTable
	} else if v := m.stack[at+1].ref; v != nil {
		kind = v.Type()
	}
	m.stack[at].ref = typeNames[kind]
	return 1
}

func (m *vm) concat(s *site, at, nargs int) int {
	var short [128]byte
	operands, size, numbers := m.stack[at+1:at+1+nargs], 0, 0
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
	m.must(luastd.ChargeConcat(host{m.exec}, size, numbers))
	text := short[:0]
	for i := range operands {
		if v, ok := operands[i].ref.(lua.LString); ok {
			text = append(text, v...)
		} else {
			text = lualib.AppendNumber(text, operands[i].n)
		}
	}
	m.stack[at].ref = lua.LString(text)
	return 1
}

// construct is makeTable's intrinsic. A record constructor usually has the same keys every
// time, so the site caches their shape.
func (m *vm) construct(s *site, at, nargs int) int {
	fields := m.stack[at+2 : at+1+nargs]
	if !fitsTemplate(s.record, fields) {
		var keys []lua.LValue
		if !s.tried {
			keys = recordKeys(m.stack[at+1].ref.(lua.LString), fields)
		}
		m.callGo(s.fn, at, nargs)
		if t, _ := state.TableOf(m.stack[at].ref); keys != nil {
			s.record = t.Template(keys)
		}
		s.tried = true
		return 1
	}
	m.chargeTable()
	values := make([]lua.LValue, len(s.record.Keys))
	for i, slot := range s.record.Slots {
		values[slot] = fields[2*i+1].stored()
	}
	m.stack[at].ref = m.store.NewRecord(s.record, values).UserData()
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

// recordKeys returns the keys of a constructor, or nil if it has items without a key.
func recordKeys(layout lua.LString, fields []value) []lua.LValue {
	keys := make([]lua.LValue, len(layout))
	for i := range keys {
		if layout[i] != luacode.Pair {
			return nil
		}
		keys[i] = fields[2*i].stored()
	}
	return keys
}
