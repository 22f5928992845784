package luafsm

import (
	"slices"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

const (
	// printedTablesMax limits the bytes of the tables that one call prints. Their content is not
	// charged for, so the budget doesn't bound that time.
	printedTablesMax = 64 << 10
	// printDepthMax limits the nesting that print shows, and with it the search for cycles.
	printDepthMax = 16
)

// basePrint implements print. It charges for what tostring returns, even where it shows a table's content.
func basePrint(L *lua.LState) int {
	x := execOf(L)
	var text []byte
	for i := 1; i <= L.GetTop(); i++ {
		if i > 1 {
			text = append(text, '\t')
		}
		t, isTable := state.TableOf(L.Get(i))
		showsContent := isTable && x.print != nil && x.metamethod(t, "__tostring") == lua.LNil
		s := x.toString(L.Get(i))
		x.must(x.Steps(len(s)/bytesPerStep + 1))
		room := printBytesMax - len(text)
		if room <= 0 {
			continue
		}
		if showsContent {
			s = x.tableText(t, room)
		}
		text = append(text, s[:min(len(s), room)]...)
	}
	if x.print != nil {
		x.print(x.object, string(text))
	}
	return 0
}

// tableText formats a table as one line of Lua. If that exceeds room, it ends in an ellipsis.
func (x *exec) tableText(t *state.Table, room int) string {
	const ellipsis = "..."
	if x.printedTables >= printedTablesMax {
		return "{...}"
	}
	p := tablePrinter{view: x.view, room: room}
	p.table(t)
	x.printedTables += len(p.text)
	text := string(p.text)
	if p.full() {
		return text[:characterStart(text, max(room-len(ellipsis), 0))] + ellipsis
	}
	return text
}

// A tablePrinter runs no metamethod and only peeks at tables, so a node that prints stays equal to one that doesn't.
type tablePrinter struct {
	view  *state.Version
	room  int
	text  []byte
	outer []*state.Table
}

func (p *tablePrinter) full() bool { return len(p.text) > p.room }

func (p *tablePrinter) write(s string) { p.text = append(p.text, s...) }

func (p *tablePrinter) value(v lua.LValue) {
	if p.full() {
		return
	}
	if t, isTable := state.TableOf(v); isTable {
		p.table(t)
		return
	}
	switch v := v.(type) {
	case lua.LNumber:
		p.write(lualib.NumberLiteral(float64(v)))
	case lua.LString:
		p.write(lualib.StringLiteral(string(v[:min(len(v), p.room)])))
	case lua.LBool:
		p.write(v.String())
	default:
		p.write(typeName(v))
	}
}

func (p *tablePrinter) table(t *state.Table) {
	if len(p.outer) == printDepthMax || slices.Contains(p.outer, t) {
		p.write("{...}")
		return
	}
	p.outer = append(p.outer, t)
	p.write("{")
	separator := ""
	position := 1 // of the next item of the sequence
	t.Peek(p.view, func(k, v lua.LValue) bool {
		p.write(separator)
		separator = ", "
		if k == lua.LNumber(position) {
			position++
		} else {
			p.key(k)
		}
		p.value(v)
		return !p.full()
	})
	p.write("}")
	p.outer = p.outer[:len(p.outer)-1]
}

func (p *tablePrinter) key(k lua.LValue) {
	if name, isString := k.(lua.LString); isString && len(name) <= p.room && lualib.IsName(string(name)) {
		p.write(string(name))
	} else {
		p.write("[")
		p.value(k)
		p.write("]")
	}
	p.write(" = ")
}
