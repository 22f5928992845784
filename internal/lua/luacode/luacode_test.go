package luacode

import (
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// plainDialect returns a Dialect whose table constructors build ordinary gopher-lua tables. A
// Dialect is the set of helper functions that compiled code calls.
func plainDialect() *Dialect {
	fill := func(t *lua.LTable, l *lua.LState, items, layoutAt int) {
		at := layoutAt + 1
		for _, c := range l.Get(layoutAt).String() {
			switch c {
			case Pair:
				t.RawSet(l.Get(at), l.Get(at+1))
				at += 2
			case Item:
				items++
				t.RawSetInt(items, l.Get(at))
				at++
			case Rest:
				for ; at <= l.GetTop(); at++ {
					items++
					t.RawSetInt(items, l.Get(at))
				}
			}
		}
	}
	fn := func(f lua.LGFunction) lua.LValue { return &lua.LFunction{IsG: true, GFunction: f} }
	return &Dialect{
		Table: fn(func(l *lua.LState) int {
			t := l.NewTable()
			fill(t, l, 0, 1)
			l.Push(t)
			return 1
		}),
		More: fn(func(l *lua.LState) int {
			fill(l.Get(1).(*lua.LTable), l, int(l.Get(2).(lua.LNumber)), 3)
			return 0
		}),
		Concat: fn(func(l *lua.LState) int {
			var b strings.Builder
			for i := 1; i <= l.GetTop(); i++ {
				b.WriteString(lua.LVAsString(l.Get(i)))
			}
			l.Push(lua.LString(b.String()))
			return 1
		}),
		Bound: fn(func(l *lua.LState) int {
			l.Push(lua.LVAsNumber(l.Get(1)))
			return 1
		}),
		Arg: true,
	}
}

// run compiles and runs the Lua source src, and returns its results or its error as text.
func run(t *testing.T, src string, d *Dialect) string {
	t.Helper()
	stmts, err := parse.Parse(strings.NewReader(src), "t")
	if err != nil {
		t.Fatal(src, err)
	}
	proto, err := Compile(stmts, Tokens(src), "t", d)
	if err != nil {
		return err.Error()
	}
	l := lua.NewState()
	defer l.Close()
	l.Push(l.NewFunctionFromProto(proto))
	if err := l.PCall(0, lua.MultRet, nil); err != nil {
		return err.Error()
	}
	var out []string
	for i := 1; i <= l.GetTop(); i++ {
		out = append(out, l.Get(i).String())
	}
	return strings.Join(out, " ")
}

// TestCompile has a case for each known bug in gopher-lua's compiler, which this package replaces,
// and a case for each choice that this package's compiler makes when it generates code. Broader
// coverage comes from the tests in internal/lua/luatest, which compare the results of generated
// programs with those of real Lua.
func TestCompile(t *testing.T) {
	for _, c := range []struct{ src, want string }{
		{`local a, b = 1, 2 a, b = b, a return a, b`, "2 1"},
		{`a, b = 1, 2 a, b = b, a return a, b`, "2 1"},
		{`local a = {n = 7} a = a.b or a.n return a`, "7"},
		{`local t = {} for k, v in pairs({4, 5}) do t[k] = function() v = v + 1 return k * 10 + v end end return t[1](), t[2](), t[1]()`, "15 26 16"},
		{`local a = {} local b = a a, a.x = 1, 2 return a, b.x`, "1 2"},
		{`local a = {} local b = a a.x, a = 1, 2 return a, b.x`, "2 1"},
		{`local i, t = 1, {10, 20} i, t[i] = 2, 99 return i, t[1], t[2]`, "2 99 20"},
		{`local i, t = 1, {10, 20} t[i], i = 99, 2 return i, t[1], t[2]`, "2 99 20"},
		{`local a a, a = 1, 2 return a`, "1"},
		{`local function f() return 1, 2 end local a, b, c = 0, 0, 0 a, b, c = f() return a, b, c`, "1 2 nil"},
		{`local function f() return {} , 1 end local x, y x, f().k = 1, 2 return x`, "1"},
		{`local x = 5 local x = function() return x end return x()`, "5"},
		{`local x = 5 local function x() return x end return x() == x`, "true"},
		{`local a, f a, f = 1, function() return a end return f()`, "1"},

		{`local allowed = true allowed = nil == 1 and 2 return allowed`, "false"},
		{`local n = 10 local o = {} n = o.limit and 5 return n`, "nil"},
		{`local sum = 0 local function add(n) sum = sum + n end for i = 1, 3 do if i == 9 then goto continue end local j = i local f = function() return j end add(f()) ::continue:: end return sum`, "6"},
		{`local f for i = 1, 3 do if i == 2 then local x = 20 f = function() return x end break end end local a, b, c = 1, 2, 3 return f()`, "20"},
		{`for i = 1, 2 do for _ in pairs({1}) do break end end return "done"`, "done"},
		{`local a, b = 1 local function get() b = a return 0 end a = 2, get() return b`, "1"},
		{`local function m(self, s) s = s .. "!" return s end return m(1, "x")`, "x!"},
		{`local function m(self, s) s = {s} return s[1] end return m(1, "x")`, "x"},
		{`local function m(...) local a, b = 1, 2 a = (...) return b end return m(5)`, "2"},
		{`local n = 0 for k in next, {5, 6} do n = n + k end return n`, "3"},
		{`local n = 0 for i = 1, 2 do for _ in pairs({1}) do while false do end n = n + 1 end end return n`, "2"},

		{`local t = {} for i = 1, 3 do t[i] = function() i = i + 1 return i end end return t[1](), t[1](), t[2](), t[3]()`, "2 3 3 4"},
		{`local t, i = {}, 1 while i < 4 do local j = i t[i] = function() return j end i = i + 1 end return t[1](), t[2](), t[3]()`, "1 2 3"},
		{`local t, i = {}, 0 repeat i = i + 1 local j = i t[i] = function() return j end until j == 3 return t[1](), t[2](), t[3]()`, "1 2 3"},
		{`local t, i = {}, 1 ::top:: local j = i t[i] = function() return j end i = i + 1 if i < 4 then goto top end return t[1](), t[2](), t[3]()`, "1 2 3"},
		{`for i = 1, 3 do for j = 1, 3 do if j == 2 then goto out end end end ::out:: return "out"`, "out"},
		{`local a = 1 return a or 2, a and 2, not a and 1 or 3, (a == 1 or a == 2) and "x" or "y", nil and nil`, "1 2 3 x nil"},
		{`local a, b = false, nil return a or b, b or a, a and b, b and a, not (a or b), a == b`, "nil false false nil true false"},
		{`local x = 1 x = x == 1 and (x > 0 and x - 1) or x + 5 return x`, "0"},
		{`return select("#", (function(...) return ... end)(1, nil, nil))`, "3"},
		{`local function f(a, ...) local b, c = ... return a, b, c, select("#", ...) end return f(1, 2)`, "1 2 nil 1"},
		{`local function f(...) return arg.n, arg[2] end return f(4, 5, nil)`, "3 5"},
		{`local t = {1, 2, x = 3, (function() return 4, 5 end)()} return #t, t[4], t.x`, "4 5 3"},
		{`local function f(n) if n == 0 then return "end" end return f(n - 1) end return f(10000)`, "end"},
		{`local s = 0 for i = 3, 1, -1 do s = s * 10 + i end for i = "1", 2 do s = s * 10 + i end return s`, "32112"},
		{`return -2 ^ 2, 2 * 3 + 4 / 2 - 1, 7 % 4, -(-3), 1 / (-0)`, "-4 7 3 3 -Inf"},
		{`local o = {n = 1} function o:add(k) self.n = self.n + k return self end function o.get(x) return x.n end return o:add(1):add(2).n, o:get()`, "4 4"},
		{`local t = setmetatable({}, {__index = function(_, k) return k .. "!" end}) return t.a, t[1]`, "a! 1!"},
		{`return ("x"):rep(3), #"abc", (("a"):upper())`, "xxx 3 A"},

		{`break`, "line 1: no loop to break"},
		{"\ngoto nowhere", "line 2: no visible label 'nowhere' for goto"},
		{`goto l local x ::l:: x = 1`, "line 1: goto l jumps into the scope of local 'x'"},
		{`goto l local x ::l::`, ""},
		{"::l::\n::l::", "line 2: label 'l' already defined on line 1"},
		{`local function f() return ... end`, "line 1: cannot use '...' outside a vararg function"},
	} {
		if got := run(t, c.src, plainDialect()); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.src, got, c.want)
		}
	}
}

// TestLongConstructor checks that a very long table constructor stores every item and field under the right
// key.
func TestLongConstructor(t *testing.T) {
	var b strings.Builder
	b.WriteString("local t = {")
	for range 30000 {
		b.WriteString("7, k = 1, ")
	}
	b.WriteString("8, 9} return #t, t[30000], t[30001], t[30002], t.k")
	if got := run(t, b.String(), plainDialect()); got != "30002 7 8 9 1" {
		t.Error(got)
	}
}

// TestCompilerLimits checks that a Lua function that exceeds one of the compiler's limits is
// rejected, and that the error includes a line number.
func TestCompilerLimits(t *testing.T) {
	vars := "local x\n" + strings.Repeat("local a = x\n", 250)
	nested := "local v = " + strings.Repeat("{1, ", 250) + strings.Repeat("}", 250)
	var uses strings.Builder
	for i := range 70 {
		uses.WriteString("local v" + string(rune('a'+i/26)) + string(rune('a'+i%26)) + "\n")
	}
	uses.WriteString("return function() return 1")
	for i := range 70 {
		uses.WriteString(", v" + string(rune('a'+i/26)) + string(rune('a'+i%26)))
	}
	for _, c := range []struct{ src, want string }{
		{vars, "at most 200 at a time"}, {nested, "at most 200 at a time"}, {uses.String() + " end", "more than 60 variables of outer functions"},
	} {
		if got := run(t, c.src, plainDialect()); !strings.Contains(got, c.want) || !strings.HasPrefix(got, "line ") {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
