// Package printer formats values as one line of Lua, for print, traces and previews. The text may change, so it must
// not appear in a replicated result.
package printer

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/stable"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

const (
	// DepthMax limits the nesting that is shown, and with it the search for cycles.
	DepthMax = 16
	// shortStringBytes is how much of a string is shown even if there is no room left.
	shortStringBytes = 40
)

// Limits say how much of a value to show.
type Limits struct {
	// Room is the length of the text, in bytes. Escapes, the last entry and the marks for what
	// is left out may exceed it, by an amount that does not grow with the value.
	Room    int
	Depth   int  // levels of tables
	Entries int  // of each table; 0 means as many as there is room for
	Terse   bool // every string is cut to shortStringBytes
	Fair    bool // an entry gets only a third of the remaining room, so that it hides no others
	Lengths bool // a string that is cut is followed by its length
}

// A valuePrinter runs no metamethod and only peeks at tables, so it is not charged, and a node that prints
// stays equal to one that doesn't.
type valuePrinter struct {
	view   *state.Version
	limits Limits
	text   []byte
	outer  []*state.Table
}

// Value formats a value as the prompt spells it.
func Value(view *state.Version, v lua.LValue, limits Limits) string {
	p := valuePrinter{view: view, limits: limits}
	p.value(v, limits.Room)
	return string(p.text)
}

// Selector formats a key as it follows a table's name.
func Selector(k lua.LValue, room int) string {
	if isBareKey(k) {
		return "." + k.String()
	}
	if _, isTable := state.TableOf(k); isTable {
		return "[{...}]"
	}
	return "[" + Value(nil, k, Limits{Room: room}) + "]"
}

// Path formats the path to a value of an object. A nil key stands for any key.
func Path(object string, keys []lua.LValue, room int) string {
	text := object
	for _, k := range keys {
		switch {
		case len(text) >= room:
			return text + "..."
		case k == lua.LNil:
			text += "[*]"
		default:
			text += Selector(k, room-len(text))
		}
	}
	return text
}

// isBareKey reports whether a key is a short name that needs no brackets.
func isBareKey(k lua.LValue) bool {
	name, ok := k.(lua.LString)
	return ok && state.IsName(string(name)) && !lualib.IsKeyword(string(name))
}

func (p *valuePrinter) write(s string) { p.text = append(p.text, s...) }

func (p *valuePrinter) value(v lua.LValue, room int) {
	if t, isTable := state.TableOf(v); isTable {
		p.table(t, room)
		return
	}
	switch v := v.(type) {
	case lua.LNumber:
		p.write(lualib.NumberLiteral(float64(v)))
	case lua.LString:
		p.string(string(v), room)
	case lua.LBool:
		p.write(v.String())
	default:
		p.write(cmp.Or(state.OpaqueKind(v), v.Type().String()))
	}
}

func (p *valuePrinter) string(s string, room int) {
	if p.limits.Terse || room < shortStringBytes {
		room = shortStringBytes
	}
	if len(s) <= room {
		p.write(lualib.PrintableLiteral(s))
		return
	}
	p.write(lualib.PrintableLiteral(s[:stable.CharacterStart(s, room)]) + "...")
	if p.limits.Lengths {
		p.write(" (" + strconv.Itoa(len(s)) + " bytes)")
	}
}

func (p *valuePrinter) table(t *state.Table, room int) {
	if slices.Contains(p.outer, t) {
		p.write("{...}")
		return
	}
	end := len(p.text) + room
	p.outer = append(p.outer, t)
	p.write("{")
	shown := 0
	position := 1 // of the next item of the sequence
	count := t.Peek(p.view, func(k, v lua.LValue) bool {
		if shown > 0 {
			p.write(", ")
		}
		enough := p.limits.Entries > 0 && shown == p.limits.Entries
		if enough || len(p.text) >= end || len(p.outer) > p.limits.Depth {
			return false
		}
		if k == lua.LNumber(position) {
			position++
		} else {
			p.key(k, p.share(end))
		}
		p.value(v, p.share(end))
		shown++
		return true
	})
	if shown < count {
		p.write("... " + strconv.Itoa(count) + " in all")
	}
	p.write("}")
	p.outer = p.outer[:len(p.outer)-1]
}

// share returns the room for a key or a value, in a table whose text should end at the given length.
func (p *valuePrinter) share(end int) int {
	if p.limits.Fair {
		return (end - len(p.text)) / 3
	}
	return end - len(p.text)
}

// key writes the start of an entry, as a table constructor has it.
func (p *valuePrinter) key(k lua.LValue, room int) {
	if isBareKey(k) {
		p.write(k.String())
	} else {
		p.write("[")
		p.value(k, room)
		p.write("]")
	}
	p.write(" = ")
}
