package luafsm

// This file formats paths and values for the summary of a trial, as short lines of Lua.

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

const (
	briefDepth        = 2   // levels shown of a changed table
	briefEntriesMax   = 3   // entries shown of a table
	briefBytesMax     = 40  // bytes shown of a string
	briefPathBytesMax = 500 // bytes shown of a path, which is of use only if it is whole
)

// briefPath formats a path that starts with an object's name. A nil key stands for any key.
func briefPath(path []lua.LValue) string {
	text := path[0].String()
	for _, k := range path[1:] {
		room := briefPathBytesMax - len(text)
		switch {
		case room <= 0:
			return text + "..."
		case k == lua.LNil:
			text += "[*]"
		case isBareKey(k):
			text += "." + k.String()
		case k.Type() == lua.LTString:
			text += "[" + briefString(k.String(), room) + "]"
		default:
			text += briefKey(k)
		}
	}
	return text
}

// briefKey formats a key as a table constructor has it.
func briefKey(k lua.LValue) string {
	if isBareKey(k) {
		return k.String()
	}
	return "[" + brief(nil, k, 0) + "]"
}

// isBareKey reports whether a key is a short name that needs no brackets.
func isBareKey(k lua.LValue) bool {
	name, ok := k.(lua.LString)
	return ok && state.IsName(string(name)) && !lualib.IsKeyword(string(name))
}

// brief formats a value on one short line, with tables to the given depth.
func brief(view *state.Version, v lua.LValue, depth int) string {
	switch v := v.(type) {
	case lua.LNumber:
		return lualib.NumberLiteral(float64(v))
	case lua.LString:
		return briefString(string(v), briefBytesMax)
	}
	t, ok := state.TableOf(v)
	if !ok {
		return v.String()
	}
	var entries []string
	t.Each(view, func(k, v lua.LValue) bool {
		if depth == 0 || len(entries) == briefEntriesMax {
			entries = append(entries, fmt.Sprintf("... %d in all", t.Count(view)))
			return false
		}
		entry := brief(view, v, depth-1)
		if k != lua.LNumber(len(entries)+1) {
			entry = briefKey(k) + " = " + entry
		}
		entries = append(entries, entry)
		return true
	})
	return "{" + strings.Join(entries, ", ") + "}"
}

// briefShowsAll reports whether brief leaves out no entry of a value.
func briefShowsAll(view *state.Version, v lua.LValue, depth int) bool {
	t, isTable := state.TableOf(v)
	if !isTable {
		return true
	}
	all := t.Count(view) <= briefEntriesMax
	t.Each(view, func(_, v lua.LValue) bool {
		all = all && depth > 0 && briefShowsAll(view, v, depth-1)
		return all
	})
	return all
}

func briefString(s string, bytesMax int) string {
	if len(s) <= bytesMax {
		return lualib.PrintableLiteral(s)
	}
	return lualib.PrintableLiteral(s[:characterStart(s, bytesMax)]) + "..."
}

// characterStart returns the offset of the UTF-8 character that includes s[i], or i if there is none.
func characterStart(s string, i int) int {
	for start := i; start >= 0 && start > i-utf8.UTFMax; start-- {
		if utf8.RuneStart(s[start]) {
			return start
		}
	}
	return i
}

// briefChange formats an old and a new value so that their difference shows. If both are tables, one
// must be a list and the other a map.
func briefChange(before, after *state.Version, old, now lua.LValue) string {
	if old.Type() == lua.LTString && now.Type() == lua.LTString {
		return briefStringChange(old.String(), now.String())
	}
	text := brief(before, old, briefDepth) + " -> " + brief(after, now, briefDepth)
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
	if same <= briefBytesMax-utf8.UTFMax || max(len(old), len(now)) <= briefBytesMax {
		return briefString(old, briefBytesMax) + " -> " + briefString(now, briefBytesMax)
	}
	start := characterStart(old, same-briefBytesMax/2)
	return "..." + briefString(old[start:], briefBytesMax) + " -> ..." + briefString(now[start:], briefBytesMax)
}
