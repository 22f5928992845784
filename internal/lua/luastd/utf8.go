package luastd

import (
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

// utf8Functions is the utf8 library of Lua 5.4 without its lax mode: surrogates and
// values above 10FFFF are invalid everywhere.
var utf8Functions = map[string]moduleFunction{
	"char": utf8Char, "codepoint": utf8Codepoint, "codes": utf8Codes, "len": utf8Len, "offset": utf8Offset,
}

const (
	invalidUTF8   = "invalid UTF-8 code"
	codepointsMax = 4096 // maximum results per call, as for string.byte
)

// position returns an optional byte position argument; negative ones count from the end.
func position(h Host, l *lua.LState, n int, def int64, s string) int64 {
	i := OptInt(h, l, n, def)
	if i < 0 {
		return max(i+int64(len(s))+1, 0)
	}
	return i
}

// decode returns the first character of s and its size, which is 0 if it is invalid.
func decode(s string) (r rune, size int) {
	if r, size = utf8.DecodeRuneInString(s); r == utf8.RuneError && size == 1 {
		return r, 0
	}
	return r, size
}

func continues(s string, i int64) bool { return i < int64(len(s)) && !utf8.RuneStart(s[i]) }

func utf8Char(h ModuleHost, l *lua.LState) int {
	h.Must(h.Steps(l.GetTop()))
	h.Must(h.Bytes(utf8.UTFMax * l.GetTop()))
	var b []byte
	for i := 1; i <= l.GetTop(); i++ {
		n := Int(h, l, i)
		if n != int64(rune(n)) || !utf8.ValidRune(rune(n)) {
			h.BadArgument(i, "value out of range")
		}
		b = utf8.AppendRune(b, rune(n))
	}
	return Push(l, lua.LString(b))
}

func utf8Codepoint(h ModuleHost, l *lua.LState) int {
	s := String(h, l, 1)
	first := position(h, l, 2, 1, s)
	last := position(h, l, 3, first, s)
	if first < 1 {
		h.BadArgument(2, "out of bounds")
	}
	if last > int64(len(s)) {
		h.BadArgument(3, "out of bounds")
	}
	count := 0
	for i := first - 1; i < last; count++ {
		h.Must(h.Steps(1))
		r, size := decode(s[i:])
		if size == 0 {
			h.Throw(invalidUTF8)
		}
		if count == codepointsMax {
			h.Throw("string slice too long")
		}
		l.Push(lua.LNumber(r))
		i += int64(size)
	}
	return count
}

func utf8Len(h ModuleHost, l *lua.LState) int {
	s := String(h, l, 1)
	first, last := position(h, l, 2, 1, s), position(h, l, 3, -1, s)
	if first < 1 || first > int64(len(s))+1 {
		h.BadArgument(2, "initial position out of bounds")
	}
	if last > int64(len(s)) {
		h.BadArgument(3, "final position out of bounds")
	}
	h.Must(h.Steps(int(max(last-first, 0) / TextBytes)))
	count := 0
	for i := first - 1; i < last; count++ {
		_, size := decode(s[i:])
		if size == 0 {
			return Push(l, lua.LNil, lua.LNumber(i+1))
		}
		i += int64(size)
	}
	return Push(l, lua.LNumber(count))
}

func utf8Offset(h ModuleHost, l *lua.LState) int {
	s, n := String(h, l, 1), Int(h, l, 2)
	end, def := int64(len(s)), int64(1)
	if n < 0 {
		def = end + 1
	}
	start := position(h, l, 3, def, s) - 1
	if start < 0 || start > end {
		h.BadArgument(3, "position out of bounds")
	}
	if n != 0 && continues(s, start) {
		h.Throw("initial position is a continuation byte")
	}
	i := start
	if n > 0 {
		n--
	}
	for ; n > 0 && i < end; n-- {
		for i++; continues(s, i); i++ {
		}
	}
	for ; n < 0 && i > 0; n++ {
		for i--; i > 0 && continues(s, i); i-- {
		}
	}
	for i > 0 && continues(s, i) { // n was 0: move back to the start of the current character
		i--
	}
	h.Must(h.Steps(int(max(i-start, start-i) / TextBytes)))
	if n != 0 {
		return Push(l, lua.LNil)
	}
	return Push(l, lua.LNumber(i+1))
}

func utf8Codes(h ModuleHost, l *lua.LState) int {
	s, i := String(h, l, 1), 0
	h.Must(h.Steps(CallSteps))
	h.Must(h.Memory(rangeBytes))
	return Push(l, h.Iterator(func(h Host, l *lua.LState) int {
		if i == len(s) {
			return 0
		}
		h.Must(h.Steps(1))
		r, size := decode(s[i:])
		if size == 0 {
			h.Throw(invalidUTF8)
		}
		i += size
		return Push(l, lua.LNumber(i-size+1), lua.LNumber(r))
	}))
}
