package shell

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// depthMax bounds the nesting of tables sent, received and printed; the
// machine's own limit is the same.
const depthMax = 100

// ErrNotData is returned when a value holds something that can't be sent to the
// cluster: a function, a thread, userdata, a table inside itself.
var ErrNotData = errors.New("not data")

// notData says which part of a value is no data.
type notData struct {
	path, what string
	value      lua.LValue
}

func (e *notData) Error() string {
	return fmt.Sprintf("%s: %s can't be replicated", e.path, e.what)
}

func (e *notData) Unwrap() error { return ErrNotData }

// encoder writes Lua values in msgpack.
type encoder struct {
	anyTable bool // also tables with a metatable, which the cluster does not take
}

// value appends a value: a table whose keys are 1..n is an array, any other a map with
// its keys in canonical order. path names the value in errors.
func (e encoder) value(b []byte, v lua.LValue, path string, depth int) ([]byte, error) {
	switch v := v.(type) {
	case *lua.LNilType:
		return codec.AppendNil(b), nil
	case lua.LBool:
		return codec.AppendBool(b, bool(v)), nil
	case lua.LNumber:
		return codec.AppendNumber(b, float64(v)), nil
	case lua.LString:
		return codec.AppendString(b, string(v)), nil
	case *lua.LTable:
		return e.table(b, v, path, depth)
	}
	return b, &notData{path, "a " + typeName(v), v}
}

func (e encoder) table(b []byte, t *lua.LTable, path string, depth int) ([]byte, error) {
	if depth >= depthMax {
		const pathMax = 60
		if len(path) > pathMax {
			path = path[:pathMax] + "..."
		}
		return b, &notData{path, fmt.Sprintf("a table that is cyclic or nested more than %d levels deep", depthMax), t}
	}
	if !e.anyTable && t.Metatable != lua.LNil && t.Metatable != nil {
		return b, &notData{path, "a table with a metatable", t}
	}
	n, keys := tableKeys(t)
	if len(keys) == 0 && (n > 0 || isList(t)) {
		b = codec.AppendArrayLen(b, n)
	} else {
		b = codec.AppendMapLen(b, n+len(keys))
	}
	var err error
	for i := 1; i <= n && err == nil; i++ {
		if len(keys) > 0 {
			b = codec.AppendInt(b, int64(i))
		}
		b, err = e.value(b, item(t, i), path+"["+strconv.Itoa(i)+"]", depth+1)
	}
	for _, k := range keys {
		if err != nil {
			break
		}
		if keyRank(k) == rankNoKey {
			return b, &notData{path, "a key of type " + typeName(k), k}
		}
		at := path + keySuffix(k)
		b, _ = e.value(b, k, at, depth)
		b, err = e.value(b, t.RawGet(k), at, depth+1)
	}
	return b, err
}

// appendArgs appends the array of a call's arguments.
func appendArgs(b []byte, args []lua.LValue) ([]byte, error) {
	b = codec.AppendArrayLen(b, len(args))
	var err error
	for i, a := range args {
		if b, err = (encoder{}).value(b, a, "argument "+strconv.Itoa(i+1), 0); err != nil {
			return b, err
		}
	}
	return b, nil
}

// GoValues are Lua values as the Go client takes them.
func GoValues(values []lua.LValue) ([]any, error) {
	b, err := appendArgs(nil, values)
	if err != nil {
		return nil, err
	}
	return client.DecodeValues(b)
}

// decodeValue reads one value as Lua's.
func decodeValue(d *codec.Decoder, depth int) (lua.LValue, error) {
	if depth > depthMax {
		return lua.LNil, codec.ErrDepth
	}
	switch d.Peek() {
	case codec.KindNil:
		return lua.LNil, d.Nil()
	case codec.KindBool:
		v, err := d.Bool()
		return lua.LBool(v), err
	case codec.KindInt, codec.KindFloat:
		v, err := d.Number()
		return lua.LNumber(v), err
	case codec.KindArray:
		n, err := d.ArrayLen()
		if err != nil {
			return lua.LNil, err
		}
		t := sizedTable(n, 0)
		if n == 0 {
			markList(t)
		}
		for i := 1; i <= n; i++ {
			v, err := decodeValue(d, depth+1)
			if err != nil {
				return lua.LNil, err
			}
			t.RawSetInt(i, v)
		}
		return t, nil
	case codec.KindMap:
		return decodeMap(d, depth)
	}
	v, err := d.String()
	return lua.LString(v), err
}

func decodeMap(d *codec.Decoder, depth int) (lua.LValue, error) {
	n, err := d.MapLen()
	if err != nil {
		return lua.LNil, err
	}
	t := sizedTable(0, n)
	for range n {
		k, err := decodeValue(d, depth+1)
		if err != nil {
			return lua.LNil, err
		}
		v, err := decodeValue(d, depth+1)
		if err != nil {
			return lua.LNil, err
		}
		if err = setField(t, k, v); err != nil {
			return lua.LNil, err
		}
	}
	return t, nil
}

// sizedTable returns a table with room for so many items and named fields. By default
// gopher-lua reserves 32 of each, ten times what a record needs.
func sizedTable(items, fields int) *lua.LTable {
	return (*lua.LState)(nil).CreateTable(min(items, lua.MaxArrayIndex), fields)
}

// The tables of gopher-lua grow an array up to any integer key below this one: with its
// own bound a single number of a customer as a key takes a gigabyte. What is beyond it is
// in the table's hash part, where only item finds it.
func init() { lua.MaxArrayIndex = 1 << 18 }

// item is t[i].
func item(t *lua.LTable, i int) lua.LValue { return t.RawGet(lua.LNumber(i)) }

// setField sets a field, refusing what can't be a key.
func setField(t *lua.LTable, k, v lua.LValue) error {
	if f, ok := k.(lua.LNumber); ok && f != f {
		return fmt.Errorf("invalid table key %s: %w", formatNumber(float64(f)), codec.ErrRange)
	}
	if k == lua.LNil {
		return fmt.Errorf("invalid table key nil: %w", codec.ErrType)
	}
	t.RawSet(k, v)
	return nil
}

// decodeValues reads an array of values.
func decodeValues(b []byte) ([]lua.LValue, error) {
	d := codec.NewDecoder(b)
	n, err := d.ArrayLen()
	if err != nil {
		return nil, err
	}
	out := make([]lua.LValue, 0, n)
	for range n {
		v, err := decodeValue(&d, 0)
		if err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	return out, d.End()
}

// tableKeys is the canonical order of a table's keys: 1..n are counted, the
// others follow as booleans, numbers ascending, strings bytewise, and last what
// can't be replicated.
func tableKeys(t *lua.LTable) (n int, keys []lua.LValue) {
	for item(t, n+1) != lua.LNil {
		n++
	}
	t.ForEach(func(k, _ lua.LValue) {
		if f, ok := k.(lua.LNumber); ok && f >= 1 && f <= lua.LNumber(n) && float64(f) == math.Trunc(float64(f)) {
			return
		}
		keys = append(keys, k)
	})
	slices.SortStableFunc(keys, compareKeys)
	return n, keys
}

// rankNoKey is the rank of what can't be a key of replicated tables.
const rankNoKey = 3

func keyRank(k lua.LValue) int {
	switch k.Type() {
	case lua.LTBool:
		return 0
	case lua.LTNumber:
		return 1
	case lua.LTString:
		return 2
	}
	return rankNoKey
}

func compareKeys(a, b lua.LValue) int {
	if byRank := cmp.Compare(keyRank(a), keyRank(b)); byRank != 0 {
		return byRank
	}
	if n, ok := a.(lua.LNumber); ok {
		return cmp.Compare(n, b.(lua.LNumber))
	}
	return strings.Compare(a.String(), b.String()) // false before true
}

// keySuffix is how a key continues a path: .name or [5].
func keySuffix(k lua.LValue) string {
	text := keyText(k)
	if text[0] != '[' {
		return "." + text
	}
	return text
}

// isName tells whether s can be written as a Lua name.
func isName(s string) bool {
	odd := func(r rune) bool { return r >= utf8.RuneSelf || !isWord(byte(r)) }
	return s != "" && s[0] > '9' && !luaKeywords[s] && !strings.ContainsFunc(s, odd)
}

var luaKeywords = map[string]bool{
	"and": true, "break": true, "do": true, "else": true, "elseif": true, "end": true, "false": true,
	"for": true, "function": true, "goto": true, "if": true, "in": true, "local": true, "nil": true,
	"not": true, "or": true, "repeat": true, "return": true, "then": true, "true": true, "until": true, "while": true,
}

// Format writes a value in Lua notation on one line, tables in canonical order.
func Format(v lua.LValue) string {
	text, _ := formatWithin(v, math.MaxInt, nil)
	return text
}

// formatWithin is Format that stops after so many bytes. outer are the tables
// around the value: one inside itself is written as {...}.
func formatWithin(v lua.LValue, bytesMax int, outer []*lua.LTable) (text string, whole bool) {
	f := formatter{bytesMax: bytesMax}
	f.value(v, outer)
	return f.String(), f.Len() <= bytesMax
}

type formatter struct {
	strings.Builder
	bytesMax int
}

func (f *formatter) value(v lua.LValue, outer []*lua.LTable) {
	switch v := v.(type) {
	case lua.LNumber:
		f.WriteString(formatNumber(float64(v)))
	case lua.LString:
		f.WriteString(quote(string(v)))
	case *lua.LTable:
		f.table(v, outer)
	case *lua.LUserData:
		f.WriteString(userdataText(v))
	case *lua.LFunction:
		f.WriteString("function")
	default:
		f.WriteString(v.String())
	}
}

func (f *formatter) table(t *lua.LTable, outer []*lua.LTable) {
	if recursive(t, outer) {
		f.WriteString("{...}")
		return
	}
	outer = append(outer, t)
	n, keys := tableKeys(t)
	sep := "{"
	for i := 1; i <= n && f.Len() <= f.bytesMax; i++ {
		f.WriteString(sep)
		f.value(item(t, i), outer)
		sep = ", "
	}
	for _, k := range keys {
		if f.Len() > f.bytesMax {
			return
		}
		f.WriteString(sep + keyText(k) + " = ")
		f.value(t.RawGet(k), outer)
		sep = ", "
	}
	f.WriteString(strings.TrimSuffix(sep, ", ") + "}")
}

// recursive tells whether a table is inside itself, or as deep as if it were.
func recursive(t *lua.LTable, outer []*lua.LTable) bool {
	return slices.Contains(outer, t) || len(outer) >= depthMax
}

// keyText is a key as a table constructor has it.
func keyText(k lua.LValue) string {
	if s, ok := k.(lua.LString); ok && isName(string(s)) {
		return string(s)
	}
	return "[" + Format(k) + "]"
}

// formatNumber writes integral numbers without exponent or point, others in the
// shortest form that reads back as the same number.
func formatNumber(f float64) string {
	switch {
	case f != f:
		return "0/0"
	case math.IsInf(f, 1):
		return "math.huge"
	case math.IsInf(f, -1):
		return "-math.huge"
	case f == math.Trunc(f) && math.Abs(f) < 1<<53:
		return strconv.FormatInt(int64(f), 10)
	case math.Abs(f) > 1e-5 && math.Abs(f) < 1<<53: // a time, for one
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return strconv.FormatFloat(f, 'g', -1, 64)
}

// quote writes a string as a Lua literal.
func quote(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c == '\n':
			b.WriteString(`\n`)
		case c == '\r':
			b.WriteString(`\r`)
		case c == '\t':
			b.WriteString(`\t`)
		case c < ' ' || c == 0x7f:
			fmt.Fprintf(&b, `\%03d`, c)
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
	return b.String()
}

// formatResults is how the results of a call or an expression are shown: one line
// per value. A person must see whether "5" is text; a program that asks for one text
// wants it as it is.
func formatResults(values []lua.LValue, person bool) []string {
	if text, ok := values[0].(lua.LString); ok && len(values) == 1 && !person {
		return []string{string(text)}
	}
	out := make([]string, len(values))
	for i, v := range values {
		out[i] = Format(v)
	}
	return out
}

// formatList is values as a call has its arguments.
func formatList(values []lua.LValue) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = Format(v)
	}
	return strings.Join(texts, ", ")
}

// typeName is the type of a value as messages name it.
func typeName(v lua.LValue) string {
	if proxyIn(v) != nil {
		return "object"
	}
	return v.Type().String()
}

// StateText is the state of an object, as a read of the object answers, on one line
// that is cut behind so many bytes: value = 0.
func StateText(r command.Result, bytesMax int) string {
	list, err := decodeValues(r.Values)
	if err != nil || len(list) != 1 {
		return ""
	}
	text, whole := formatWithin(list[0], bytesMax, nil)
	if !whole {
		return clipText(strings.TrimPrefix(text, "{"), bytesMax) + "..."
	}
	return strings.TrimSuffix(strings.TrimPrefix(text, "{"), "}")
}

// StateLines is the same over several lines, as the REPL shows it.
func StateLines(r command.Result) string {
	list, err := decodeValues(r.Values)
	if err != nil {
		return ""
	}
	const columns = 60
	p := Pretty{Width: func() int { return columns }}
	return strings.Join(p.Lines(list, false), "\n")
}
