package luastd

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// stringFunctions is the string library. lualib charges for building the results.
var stringFunctions = map[string]Function{
	"byte": stringByte, "char": stringChar, "find": stringFind, "format": stringFormat,
	"gmatch": stringGmatch, "gsub": stringGsub, "len": stringLen, "lower": text1(lualib.Lower),
	"match": stringMatch, "rep": stringRep, "reverse": text1(lualib.Reverse), "sub": stringSub, "upper": text1(lualib.Upper),
}

func pushText(h Host, l *lua.LState, s string, err error) int {
	h.Must(err)
	return Push(l, lua.LString(s))
}

// text1 wraps a function of one string, charging for a pass over the string.
func text1(f func(lualib.Meter, string) (string, error)) Function {
	return func(h Host, l *lua.LState) int {
		s := String(h, l, 1)
		h.Must(h.Steps(len(s) / TextBytes))
		out, err := f(h, s)
		return pushText(h, l, out, err)
	}
}

func stringLen(h Host, l *lua.LState) int {
	return Push(l, lua.LNumber(len(String(h, l, 1))))
}

func stringSub(h Host, l *lua.LState) int {
	s, err := lualib.Sub(h, String(h, l, 1), Int(h, l, 2), OptInt(h, l, 3, -1))
	return pushText(h, l, s, err)
}

func stringRep(h Host, l *lua.LState) int {
	s, err := lualib.Rep(h, String(h, l, 1), Int(h, l, 2))
	return pushText(h, l, s, err)
}

func stringByte(h Host, l *lua.LState) int {
	i := OptInt(h, l, 2, 1)
	s, err := lualib.Byte(String(h, l, 1), i, OptInt(h, l, 3, i))
	h.Must(err)
	h.Must(h.Steps(len(s)))
	for k := range len(s) {
		l.Push(lua.LNumber(s[k]))
	}
	return len(s)
}

func stringChar(h Host, l *lua.LState) int {
	n := l.GetTop()
	h.Must(h.Bytes(n))
	b := make([]byte, 0, n)
	for i := 1; i <= n; i++ {
		var err error
		if b, err = lualib.Char(b, Number(h, l, i)); err != nil {
			h.BadArgument(i, err.Error())
		}
	}
	return Push(l, lua.LString(b))
}

func capture(h Host, s string, c lualib.Capture) lua.LValue {
	if c.IsPosition() {
		return lua.LNumber(c.Start + 1)
	}
	text, err := c.Copy(h, s)
	h.Must(err)
	return lua.LString(text)
}

func pushCaptures(h Host, l *lua.LState, s string, list []lualib.Capture) int {
	for _, c := range list {
		l.Push(capture(h, s, c))
	}
	return len(list)
}

func stringFind(h Host, l *lua.LState) int {
	s := String(h, l, 1)
	find := lualib.Find
	if h.Quirks().FindChargesRest {
		find = lualib.FindChargingRest
	}
	m, ok, err := find(h, s, String(h, l, 2), OptInt(h, l, 3, 1), lua.LVAsBool(l.Get(4)))
	h.Must(err)
	if !ok {
		return Push(l, lua.LNil)
	}
	l.Push(lua.LNumber(m.Start + 1))
	l.Push(lua.LNumber(m.End))
	return 2 + pushCaptures(h, l, s, m.Captures)
}

func stringMatch(h Host, l *lua.LState) int {
	s := String(h, l, 1)
	m, ok, err := lualib.FindPattern(h, s, String(h, l, 2), OptInt(h, l, 3, 1))
	h.Must(err)
	if !ok {
		return Push(l, lua.LNil)
	}
	return pushCaptures(h, l, s, m.Values())
}

func stringGmatch(h Host, l *lua.LState) int {
	s, pattern := String(h, l, 1), String(h, l, 2)
	h.Must(h.Memory(GmatchBytes))
	h.Must(h.Steps(gmatchSteps))
	g := lualib.NewGmatch(s, pattern)
	l.Push(h.Iterator(func(h Host, l *lua.LState) int {
		m, ok, err := g.Next(h)
		h.Must(err)
		if !ok {
			return Push(l, lua.LNil)
		}
		return pushCaptures(h, l, g.Subject(), m.Values())
	}))
	return 1
}

func stringGsub(h Host, l *lua.LState) int {
	s, pattern := String(h, l, 1), String(h, l, 2)
	repl := l.Get(3)
	limit := int64(-1)
	if l.Get(4) != lua.LNil {
		limit = max(Int(h, l, 4), 0)
	}
	var with func(m lualib.Match) (string, bool, error)
	switch repl.(type) {
	case lua.LString, lua.LNumber:
		text := String(h, l, 3)
		with = func(m lualib.Match) (string, bool, error) {
			out, err := lualib.Expand(h, s, text, m)
			return out, false, err
		}
	case *lua.LFunction:
		with = func(m lualib.Match) (string, bool, error) {
			l.Push(repl)
			h.Call(pushCaptures(h, l, s, m.Values()), 1)
			return replacement(h, Pop(l))
		}
	default:
		if h.TypeName(repl) != "table" {
			WrongType(h, l, 3, "string/function/table")
		}
		with = func(m lualib.Match) (string, bool, error) {
			return replacement(h, h.Index(repl, capture(h, s, m.Values()[0])))
		}
	}
	out, n, err := lualib.Gsub(h, s, pattern, with, limit)
	h.Must(err)
	return Push(l, lua.LString(out), lua.LNumber(n))
}

// replacement converts a value from gsub's table or function to the replacement string.
func replacement(h Host, v lua.LValue) (text string, keep bool, err error) {
	if !lua.LVAsBool(v) {
		return "", true, nil
	}
	s, ok := Text(h.Notation(), v)
	if !ok {
		h.Throw("invalid replacement value (a %s)", h.TypeName(v))
	}
	return s, false, nil
}

type formatArgs struct {
	h Host
	l *lua.LState
}

func (a formatArgs) Number(i int) (float64, error) { return Number(a.h, a.l, i+1), nil }

func (a formatArgs) String(i int) (string, error) {
	return ToString(a.h, a.l, Any(a.h, a.l, i+1)), nil
}

func stringFormat(h Host, l *lua.LState) int {
	s, err := lualib.Format(h, String(h, l, 1), formatArgs{h, l})
	h.Must(h.Steps(TextSteps + len(s)/(TextBytes/4)))
	return pushText(h, l, s, err)
}
