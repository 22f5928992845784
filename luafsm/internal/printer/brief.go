package printer

// This file formats paths and values for the summary of a trial, as short lines of Lua.

import (
	"math"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/stable"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

const (
	BriefDepth        = 2                // levels shown of a changed table
	briefEntriesMax   = 3                // entries shown of a table
	BriefBytesMax     = shortStringBytes // bytes shown of a string
	briefPathBytesMax = 500              // bytes shown of a path, which is of use only if it is whole
)

// BriefPath formats a path that starts with an object's name. A nil key stands for any key.
func BriefPath(path []lua.LValue) string {
	return Path(path[0].String(), path[1:], briefPathBytesMax)
}

// Brief formats a value on one short line, with tables to the given depth. The other limits make one of room needless.
func Brief(view *state.Version, v lua.LValue, depth int) string {
	return Value(view, v, Limits{Room: math.MaxInt32, Depth: depth, Entries: briefEntriesMax, Terse: true})
}

// BriefShowsAll reports whether Brief leaves out no entry of a value.
func BriefShowsAll(view *state.Version, v lua.LValue, depth int) bool {
	t, isTable := state.TableOf(v)
	if !isTable {
		return true
	}
	all := t.Count(view) <= briefEntriesMax
	t.Each(view, func(_, v lua.LValue) bool {
		all = all && depth > 0 && BriefShowsAll(view, v, depth-1)
		return all
	})
	return all
}

func briefString(s string) string { return Brief(nil, lua.LString(s), 0) }

// BriefChange formats an old and a new value so that their difference shows. If both are tables, one
// must be a list and the other a map.
func BriefChange(before, after *state.Version, old, now lua.LValue) string {
	if old.Type() == lua.LTString && now.Type() == lua.LTString {
		return briefStringChange(old.String(), now.String())
	}
	text := Brief(before, old, BriefDepth) + " -> " + Brief(after, now, BriefDepth)
	was, isTable := state.TableOf(old)
	switch _, both := state.TableOf(now); {
	case !isTable || !both:
		return text
	case was.EncodesAsArray(before):
		return "a list -> a map: " + text
	}
	return "a map -> a list: " + text
}

// briefStringChange leaves out the start of long strings that differ only further on.
func briefStringChange(old, now string) string {
	same := 0
	for same < min(len(old), len(now)) && old[same] == now[same] {
		same++
	}
	if same <= BriefBytesMax-utf8.UTFMax || max(len(old), len(now)) <= BriefBytesMax {
		return briefString(old) + " -> " + briefString(now)
	}
	start := stable.CharacterStart(old, same-BriefBytesMax/2)
	return "..." + briefString(old[start:]) + " -> ..." + briefString(now[start:])
}
