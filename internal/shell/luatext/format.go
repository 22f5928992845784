package luatext

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// KeySuffix formats k as a path element, such as .name or [5].
func KeySuffix(k lua.LValue) string {
	text := KeyText(k)
	if text[0] != '[' {
		return "." + text
	}
	return text
}

// Format returns v in Lua notation on one line, with table keys in canonical order. A table that
// is too large for that is abridged.
func Format(v lua.LValue) string {
	text, err := FormatWhole(context.Background(), v)
	if err != nil {
		return Abridge(v, PrettyTextMax)
	}
	return text
}

// FormatWhole is like Format, but fails if v is too large or ctx is done.
func FormatWhole(ctx context.Context, v lua.LValue) (string, error) {
	f := formatter{bytesMax: math.MaxInt}
	if v.Type() == lua.LTTable {
		f.guard = TextGuard(ctx, v)
	}
	if view, ok := v.(View); ok {
		f.Grow(view.textBytes())
	}
	f.value(v, nil)
	return f.String(), f.err
}

// Abridge is like Format, but replaces everything beyond bytesMax with an ellipsis.
func Abridge(v lua.LValue, bytesMax int) string {
	text, whole := formatWithin(v, bytesMax, nil)
	if !whole {
		return clipText(text, bytesMax) + "..."
	}
	return text
}

// formatWithin is like Format, but stops once the text exceeds bytesMax. The outer slice
// holds the enclosing tables. A cycle is written as {...}.
func formatWithin(v lua.LValue, bytesMax int, outer []*lua.LTable) (text string, whole bool) {
	f := formatter{bytesMax: bytesMax}
	f.value(v, outer)
	return f.String(), f.Len() <= bytesMax
}

type formatter struct {
	strings.Builder
	bytesMax int
	guard    *SizeGuard
	cycles   int // the number of times that {...} was written
	err      error
}

// full reports whether formatting must stop.
func (f *formatter) full() bool {
	if f.err == nil {
		f.err = f.guard.check(f.Len())
	}
	if f.cycles > cyclesMax {
		f.err = errTextTooLarge
	}
	return f.err != nil || f.Len() > f.bytesMax
}

func (f *formatter) value(v lua.LValue, outer []*lua.LTable) {
	switch v := v.(type) {
	case lua.LNumber:
		f.WriteString(lualib.NumberLiteral(float64(v)))
	case lua.LString:
		f.WriteString(lualib.StringLiteral(string(v)))
	case *lua.LTable:
		f.table(v, outer)
	case View:
		f.entries(v, outer)
	case *lua.LUserData:
		f.WriteString(UserdataText(v))
	case *lua.LFunction:
		f.WriteString("function")
	default:
		f.WriteString(v.String())
	}
}

func (f *formatter) table(t *lua.LTable, outer []*lua.LTable) {
	if recursive(t, outer) {
		f.WriteString("{...}")
		f.cycles++
		return
	}
	f.entries(t, append(outer, t))
}

func (f *formatter) entries(table lua.LValue, outer []*lua.LTable) {
	sep := "{"
	for e := range Entries(table) {
		if f.full() {
			return
		}
		f.WriteString(sep)
		if !e.InSequence {
			f.key(e.Key, outer)
			f.WriteString(" = ")
		}
		f.value(e.Value, outer)
		sep = ", "
	}
	f.WriteString(strings.TrimSuffix(sep, ", ") + "}")
}

func (f *formatter) key(k lua.LValue, outer []*lua.LTable) {
	t, isTable := k.(*lua.LTable)
	if !isTable {
		f.WriteString(KeyText(k))
		return
	}
	f.WriteString("[")
	f.table(t, outer)
	f.WriteString("]")
}

// UserdataText describes a userdata, such as an object or a timer.
func UserdataText(u *lua.LUserData) string {
	switch v := u.Value.(type) {
	case *command.Error: // the error of a call, among results
		return ErrorText(v, false)
	case fmt.Stringer:
		return v.String()
	}
	return "userdata"
}

// recursive reports whether t is its own ancestor or is nested too deeply to print.
func recursive(t *lua.LTable, outer []*lua.LTable) bool {
	return slices.Contains(outer, t) || len(outer) >= depthMax
}

// KeyText formats k as in a table constructor.
func KeyText(k lua.LValue) string {
	if s, ok := k.(lua.LString); ok && lualib.IsName(string(s)) {
		return string(s)
	}
	if k.Type() == lua.LTTable {
		return "[" + Abridge(k, PrettyTextMax) + "]"
	}
	return "[" + Format(k) + "]"
}

// FormatResults formats results one per line. A single string is normally left unquoted,
// for use by programs. If the output is for a person, the string is quoted, so that "5" can
// be distinguished from 5.
func FormatResults(ctx context.Context, values []lua.LValue, person bool) ([]string, error) {
	if text, ok := values[0].(lua.LString); ok && len(values) == 1 && !person {
		return []string{string(text)}, nil
	}
	return FormatEach(ctx, values)
}

// FormatEach is FormatWhole for several values.
func FormatEach(ctx context.Context, values []lua.LValue) ([]string, error) {
	texts := make([]string, len(values))
	for i, v := range values {
		var err error
		if texts[i], err = FormatWhole(ctx, v); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

// formatList formats values with commas between them.
func formatList(values []lua.LValue) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = Format(v)
	}
	return strings.Join(texts, ", ")
}

// StateText formats the object state in r as one line, truncated to bytesMax bytes.
func StateText(r command.Result, bytesMax int) string {
	list, err := DecodeValues(r.Values)
	if err != nil || len(list) != 1 {
		return ""
	}
	text, whole := formatWithin(list[0], bytesMax, nil)
	if !whole {
		return clipText(strings.TrimPrefix(text, "{"), bytesMax) + "..."
	}
	return strings.TrimSuffix(strings.TrimPrefix(text, "{"), "}")
}

// ValueText formats an encoded value as one line of Lua. If that exceeds bytesMax bytes, it
// is truncated and ends with an ellipsis.
func ValueText(encoded []byte, bytesMax int) (text string, whole bool) {
	d := codec.NewDecoder(encoded)
	v, err := decodeValue(&d, 0)
	if err != nil {
		return "(" + err.Error() + ")", true
	}
	if text, whole = formatWithin(v, bytesMax, nil); !whole {
		text = clipText(text, bytesMax) + "..."
	}
	return text, whole
}

// PathText formats keys as a path, such as .rows[5].
func PathText(keys []lua.LValue) (text string) {
	for _, k := range keys {
		text += KeySuffix(k)
	}
	return text
}
