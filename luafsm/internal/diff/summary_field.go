package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/luafsm/internal/printer"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A fieldSummary counts one kind of change to a field, in all rows and instances.
type fieldSummary struct {
	kind    changeKind
	pattern []lua.LValue // the path, with nil for each key that varies
	example string       // the first difference
	count   int
	needed  bool // it counts a difference that no other line shows

	values []valueCount // the new values, or the removed ones
	varied bool         // the values are too many or too long to list
}

type valueCount struct {
	value lua.LValue
	count int
}

// add counts a difference. shown says whether another line of the summary has it.
func (f *fieldSummary) add(path []lua.LValue, old, now lua.LValue, shown bool) {
	f.count++
	f.needed = f.needed || !shown
	for i, key := range path {
		if key != f.pattern[i] || key.Type() == lua.LTNumber {
			f.pattern[i] = lua.LNil
		}
	}
	switch {
	case f.varied:
	case f.kind == changeRemoved:
		f.addValue(old)
	default:
		f.addValue(now)
	}
}

func (f *fieldSummary) addValue(v lua.LValue) {
	for i, known := range f.values {
		if known.value == v || (isNaN(known.value) && isNaN(v)) {
			f.values[i].count++
			return
		}
	}
	text, _ := v.(lua.LString)
	if _, isTable := state.TableOf(v); isTable || len(text) > printer.BriefBytesMax || len(f.values) == summaryValuesMax {
		f.varied = true
		return
	}
	f.values = append(f.values, valueCount{v, 1})
}

// counts returns a line such as "book.rows[*].paid  40 removed: 30 true, 10 false".
func (f *fieldSummary) counts(prototype string) string {
	path := slices.Clone(f.pattern)
	if path[0] == lua.LNil {
		path[0] = lua.LString(prototype)
	}
	line := fmt.Sprintf("%s  %d %s", printer.BriefPath(path), f.count, f.kind)
	if f.varied {
		return line
	}
	// Ties don't depend on the order of the rows, so that two reports can be compared.
	slices.SortFunc(f.values, func(a, b valueCount) int {
		return cmp.Or(cmp.Compare(b.count, a.count), strings.Compare(b.value.String(), a.value.String()))
	})
	var parts []string
	for _, v := range f.values {
		separator := " "
		if f.kind == changeAltered {
			separator = " to "
		} else if v.value.Type() == lua.LTNumber {
			separator = " x "
		}
		parts = append(parts, fmt.Sprintf("%d%s%s", v.count, separator, printer.Brief(nil, v.value, 0)))
	}
	return line + ": " + strings.Join(parts, ", ")
}

type changeKind int

const (
	changeAdded changeKind = iota
	changeAltered
	changeRemoved
	changeKinds // their number
)

func kindOfChange(old, now lua.LValue) changeKind {
	switch {
	case old == lua.LNil:
		return changeAdded
	case now == lua.LNil:
		return changeRemoved
	}
	return changeAltered
}

func (k changeKind) String() string {
	switch k {
	case changeAdded:
		return "added"
	case changeRemoved:
		return "removed"
	}
	return "changed"
}
