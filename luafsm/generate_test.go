package luafsm

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// generator produces random scripts and commands from a seed. Most of them succeed, but some are
// meant to fail, so that every kind of error occurs.
type generator struct {
	*rand.Rand
	b        strings.Builder
	vars     [3][]string // number, string and table variables in scope
	varCount int
	nesting  int
	objects  []string // the objects that the generated code may call
	// session is the ID of the session in which the generated calls run. serial is the last
	// sequence number issued in it, and acked is the last one acknowledged.
	session, serial, acked uint64
}

const (
	numberVars = iota
	stringVars
	tableVars
)

func newGenerator(seed uint64) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(seed, 0x5ca1ab1e))}
}

// pick returns a random element of list.
func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) line(format string, args ...any) { fmt.Fprintf(&g.b, format+"\n", args...) }

func (g *generator) name() string { g.varCount++; return "v" + strconv.Itoa(g.varCount) }

func (g *generator) variable(kind int) string {
	if l := g.vars[kind]; len(l) > 0 {
		return l[g.IntN(len(l))]
	}
	return ""
}

// scoped calls the function "body" to generate a nested Lua block. Variables that are declared in
// the block go out of scope afterwards, so that later code does not use them.
func (g *generator) scoped(body func()) {
	saved := g.vars
	for i := range g.vars {
		g.vars[i] = g.vars[i][:len(g.vars[i]):len(g.vars[i])]
	}
	g.nesting++
	body()
	g.nesting--
	g.vars = saved
}

// numberExpr returns an expression that usually evaluates to a number.
func (g *generator) numberExpr(depth int) string {
	if v := g.variable(numberVars); v != "" && g.IntN(3) > 0 {
		return v
	}
	if depth <= 0 {
		return pick(g, "0", "1", "2", "3", "-1", "7", "0.5", "1.5", "-0.25", "255", "1e10", "2^31", "2^53", "1e-3", "0x1F", "math.pi", "math.huge", "1/3")
	}
	n := func() string { return g.numberExpr(depth - 1) }
	switch g.IntN(16) {
	case 0, 1, 2, 3:
		return fmt.Sprintf("(%s %s %s)", n(), pick(g, "+", "-", "*", "/", "%", "^"), n())
	case 4:
		return fmt.Sprintf("-(%s)", n())
	case 5:
		return fmt.Sprintf("#%s", g.stringExpr(0))
	case 6:
		return fmt.Sprintf("math.%s(%s)", pick(g, "sin", "cos", "tan", "exp", "log", "log10", "sqrt", "floor", "ceil", "abs", "atan", "asin", "acos", "sinh", "cosh", "tanh", "deg", "rad"), n())
	case 7:
		return fmt.Sprintf("math.%s(%s, %s)", pick(g, "max", "min", "fmod", "pow", "atan2"), n(), n())
	case 8:
		return fmt.Sprintf("(select(%d, %s(%s)))", 1+g.IntN(2), pick(g, "math.modf", "math.frexp"), n())
	case 9:
		return pick(g, "random(6)", "random()", "math.random(-3, 3)", "index()", "now()", "math.ldexp(0.75, 5)", "random(1, 2^40)")
	case 10:
		return fmt.Sprintf("(tonumber(%s) or %s)", g.stringExpr(depth-1), n())
	case 11:
		return fmt.Sprintf("(%s:byte(%s) or 0)", g.parenString(depth-1), pick(g, "1", "-1", "2"))
	case 12:
		return fmt.Sprintf("h1(%s, %s)", n(), n())
	case 13:
		return fmt.Sprintf("select('#', h2(%s, %s, nil))", g.value(depth-1), n())
	case 14:
		return pick(g, "#self.list", "self.n", "#self.nums", "(self.map.a or 0)", "table.maxn(self.list)", "(self.nums[1] or 4)")
	}
	return fmt.Sprintf("(%s and %s or %s)", g.condition(depth-1), n(), n())
}

// parenString returns a random Lua string expression, wrapped in parentheses so that the caller can
// append a method call such as ":upper()".
func (g *generator) parenString(depth int) string { return "(" + g.stringExpr(depth) + ")" }

// stringExpr returns an expression that usually evaluates to a string.
func (g *generator) stringExpr(depth int) string {
	if v := g.variable(stringVars); v != "" && g.IntN(3) > 0 {
		return v
	}
	if depth <= 0 {
		return pick(g, `"a"`, `"abc"`, `"hello world"`, `""`, `"12"`, `" 0x10 "`, `"k=v, k2=v2"`, `"\0\200\255"`, `"a.b(c)[d]"`, `"1e3"`, `"AbC"`, "'{\"x\":[1,2,null]}'")
	}
	s := func() string { return g.stringExpr(depth - 1) }
	switch g.IntN(14) {
	case 0, 1:
		return fmt.Sprintf("(%s .. %s)", s(), pick(g, s(), g.numberExpr(depth-1)))
	case 2:
		return fmt.Sprintf("tostring(%s)", g.value(depth-1))
	case 3, 4:
		return fmt.Sprintf("string.format(%q, %s)", pick(g, "%d|%s", "%5.2f/%5s", "%g %q", "%x%c", "%-8.3e|%s", "%+i %10.4s", "%o %%%s", "%.14g %s", "%u:%-5s|", "%G %s", "%05d %s"), g.numberExpr(depth-1)+", "+s())
	case 5:
		return fmt.Sprintf("%s:%s()", g.parenString(depth-1), pick(g, "upper", "lower", "reverse"))
	case 6:
		return fmt.Sprintf("%s:sub(%s, %s)", g.parenString(depth-1), pick(g, "1", "2", "-2", "-100", g.numberExpr(depth-1)), pick(g, "-1", "3", "-2", g.numberExpr(depth-1)))
	case 7:
		return fmt.Sprintf("%s:rep(%s)", g.parenString(depth-1), pick(g, "2", "0", "3", "-1", "5"))
	case 8:
		return fmt.Sprintf("(%s:gsub(%s, %s))", g.parenString(depth-1), g.pattern(), pick(g, `"<%0>"`, `"%1"`, `""`, "string.upper", "{a = 'x', b = 1}", "function(c) return c .. c end"))
	case 9:
		return fmt.Sprintf("(%s:match(%s) or 'none')", g.parenString(depth-1), g.pattern())
	case 10:
		return fmt.Sprintf("table.concat({%s, %s}, %s)", s(), g.numberExpr(depth-1), s())
	case 11:
		return fmt.Sprintf("json.encode(%s)", g.value(depth-1))
	case 12:
		return fmt.Sprintf("type(%s)", g.value(depth-1))
	}
	return fmt.Sprintf("string.char(65 + math.floor(%s) %% 26)", g.numberExpr(depth-1))
}

func (g *generator) pattern() string {
	if g.IntN(4) == 0 {
		return fmt.Sprintf("%q", pick(g, "^(%w+)=(%w+)", "%s*(.-)%s*$", "(a)(.)", "%b()", "%f[%w]%w+", "[^,]+", "()b()", "(%d+)%1", "[a-c]-b", "%", "[", "(", "[%]", "a-$", "[]]", "%z", "[%a_][%w_]*"))
	}
	var b strings.Builder
	for range 1 + g.IntN(4) {
		b.WriteString(pick(g, "a", "b", ".", "%a", "%d", "%w", "[abc]", "[^a]", "%s", "%p", "%x", "(", ")", "l"))
		b.WriteString(pick(g, "", "", "", "*", "+", "-", "?"))
	}
	return fmt.Sprintf("%q", b.String())
}

// tableExpr returns an expression that usually evaluates to a table.
func (g *generator) tableExpr(depth int) string {
	if v := g.variable(tableVars); v != "" && g.IntN(2) > 0 {
		return pick(g, v, v, "copy("+v+")")
	}
	d := max(depth-1, 0)
	switch g.IntN(8) {
	case 0:
		return "{}"
	case 1, 2:
		return fmt.Sprintf("{%s, %s, %s}", g.value(d), g.numberExpr(d), g.stringExpr(d))
	case 3, 4:
		return fmt.Sprintf("{x = %s, [%s] = %s, %s}", g.value(d), pick(g, "2", "true", "1.5", "'k'", "-1", g.numberExpr(d)), g.value(d), g.numberExpr(d))
	case 5:
		return fmt.Sprintf("{%s:byte(1, -1)}", g.parenString(d))
	case 6:
		return fmt.Sprintf("{h2(%s, %s)}", g.numberExpr(d), g.stringExpr(d))
	}
	return pick(g, `json.decode('{"a":[1,2.5,"x",{"b":false}],"c":null}')`, "copy(self.list)", "copy(self.map)", "{unpack(self.nums)}")
}

func (g *generator) value(depth int) string {
	switch g.IntN(8) {
	case 0:
		return pick(g, "nil", "true", "false", "h1", "print")
	case 1, 2, 3:
		return g.numberExpr(depth)
	case 4, 5:
		return g.stringExpr(depth)
	}
	if depth <= 0 {
		return g.numberExpr(0)
	}
	return g.tableExpr(depth)
}

func (g *generator) condition(depth int) string {
	d := max(depth, 0)
	switch g.IntN(6) {
	case 0, 1:
		return fmt.Sprintf("%s %s %s", g.numberExpr(d), pick(g, "<", "<=", ">", ">=", "==", "~="), g.numberExpr(d))
	case 2:
		return fmt.Sprintf("%s %s %s", g.stringExpr(d), pick(g, "<", "==", "~=", ">="), g.stringExpr(d))
	case 3:
		return fmt.Sprintf("type(%s) == %s", g.value(d), pick(g, "'number'", "'string'", "'table'"))
	case 4:
		return fmt.Sprintf("not %s", g.value(d))
	}
	return fmt.Sprintf("(%s and %s)", g.stringExpr(d), g.numberExpr(d))
}

func (g *generator) block(n int) {
	g.scoped(func() {
		for range n {
			g.statement()
		}
	})
}

// declareLocal generates the declaration of a new Lua variable with the initial value expr, and
// returns the variable's name. kind gives the variable's type: numberVars, stringVars or tableVars.
func (g *generator) declareLocal(kind int, expr string) string {
	v := g.name()
	g.line("local %s = %s", v, expr)
	g.vars[kind] = append(g.vars[kind], v)
	return v
}

func (g *generator) statement() {
	if g.nesting > 3 {
		g.line("self.n = self.n + 1")
		return
	}
	if g.IntN(60) == 0 {
		g.line("if %s then %s end", g.condition(1), pick(g, "while true do end", "local s = 'x' while true do s = s .. s end",
			"local t = {} while true do t[#t + 1] = {} end", "local function f() return f() + 1 end f()", "while true do pcall(error, 1) end"))
		return
	}
	switch g.IntN(28) {
	case 24, 25, 26, 27:
		g.lookalikes()
	case 0, 1:
		g.declareLocal(numberVars, g.numberExpr(3))
	case 2, 3:
		g.declareLocal(stringVars, g.stringExpr(3))
	case 4:
		g.declareLocal(tableVars, g.tableExpr(2))
	case 5, 6, 7:
		g.writeStatement()
	case 8:
		if v := g.variable(numberVars); v != "" {
			g.line("%s = %s", v, g.numberExpr(2))
		}
	case 9:
		if v := g.variable(tableVars); v != "" {
			g.line("%s[%s] = %s", v, pick(g, "1", "'k'", "#"+v+" + 1", "true", g.numberExpr(1)), g.value(1))
		}
	case 10:
		g.line("for i = %s do", pick(g, "1, 3", "3, 1, -1", "1, #self.list", "0, 1, 0.25", "1, 20"))
		g.scoped(func() { g.vars[numberVars] = append(g.vars[numberVars], "i"); g.statement(); g.statement() })
		g.line("end")
	case 11:
		g.loop()
	case 12:
		g.line("if %s then", g.condition(2))
		g.block(2)
		g.line("else")
		g.block(1)
		g.line("end")
	case 13, 14:
		g.closure()
	case 15, 16:
		g.protected()
	case 17, 18:
		g.metatable()
	case 19:
		g.line("self.timer = after(%s, 'fire', %s)", pick(g, "0", "0.5", "1", "2.5", g.numberExpr(1)), g.value(1))
	case 20:
		g.line("%s", pick(g, "if self.timer then cancel(self.timer) end", "cancel(random(5))"))
	case 21:
		g.line("emit(%s, %s)", pick(g, "'t'", "'u'", g.stringExpr(0)), g.value(2))
	case 22:
		g.matches()
	case 23:
		if len(g.objects) > 0 {
			g.declareLocal(numberVars, fmt.Sprintf("(%s:m1(%s) or 0)", pick(g, g.objects...), g.value(1)))
		} else {
			g.line("print(%s, %s)", g.value(1), g.stringExpr(1))
		}
	}
}

// writeStatement generates a statement that changes the state.
func (g *generator) writeStatement() {
	switch g.IntN(10) {
	// Store -0 or NaN, which must be canonicalized when they enter the state.
	case 9:
		zero := pick(g, "-0.0", "math.ceil(-0.5)", "json.decode('-0')", "0/0", "-(0/0)", "math.sqrt(-1)", "math.huge - math.huge")
		g.line("%s = %s", pick(g, "self.z", "self.map.z", "self.list[1]", "self.nums[#self.nums + 1]"), pick(g, zero, "{"+zero+"}", "{z = "+zero+"}"))
		g.line("self.sign = 1 / (tonumber(self.z) or 1)")
	case 0, 1:
		g.line("self.%s = %s", pick(g, "a", "b", "n2", "t"), g.value(2))
	case 2:
		g.line("self.n = self.n + 1")
	case 3:
		g.line("self.map[%s] = %s", pick(g, g.numberExpr(1), g.stringExpr(1), "true", "'a'"), g.value(2))
	case 4:
		g.line("if #self.list < 30 then table.insert(self.list, %s%s) end", pick(g, "", "1, ", "#self.list + 1, "), pick(g, g.numberExpr(2), g.stringExpr(2), g.tableExpr(1)))
	case 5:
		g.line("table.remove(self.list%s)", pick(g, "", ", 1", ", 2"))
	case 6:
		g.line("if #self.nums < 20 then self.nums[#self.nums + 1] = %s else self.nums[%s] = nil end", g.numberExpr(1), pick(g, "1", "5", "#self.nums"))
	case 7:
		g.line("table.sort(self.nums%s)", pick(g, "", ", function(a, b) return a > b end"))
	case 8:
		g.line("%s", pick(g, "self.a, self.b = self.b, self.a", "self.map = {}", "self.b = self.map", "self.t = h1", "self.map.a = (self.map.a or 0) + 1", "self.list[3] = nil", "self.a = nil", "self.kept = tostring(kept)", "self.it = tostring((it()))"))
	}
}

func (g *generator) loop() {
	t := pick(g, "self.map", "self.list", g.tableExpr(1))
	k, v, s := g.name(), g.name(), g.name()
	g.line("local %s = ''", s)
	g.line("for %s, %s in %s(%s) do %s = %s .. tostring(%s) .. '=' .. tostring(%s) .. ' ' if #%s > 200 then break end end", k, v, pick(g, "pairs", "ipairs", "pairs"), t, s, s, k, v, s)
	g.vars[stringVars] = append(g.vars[stringVars], s)
}

func (g *generator) closure() {
	f := g.name()
	c := g.declareLocal(numberVars, g.numberExpr(1))
	switch g.IntN(3) {
	case 0:
		g.line("local function %s(x, ...) %s = %s + 1 return x or %s, ... end", f, c, c, c)
		g.declareLocal(numberVars, fmt.Sprintf("select('#', %s(%s, %s(%s)))", f, g.value(1), f, g.numberExpr(1)))
	case 1:
		g.line("local function %s(n) if n <= 0 then return %s end return n + %s(n - 1) end", f, c, f)
		g.declareLocal(numberVars, fmt.Sprintf("%s(%s)", f, pick(g, "3", "10", "50")))
	case 2:
		g.line("local %s = {} for i = 1, 3 do %s[i] = function() i = i + %s return i end end", f, f, c)
		g.declareLocal(numberVars, fmt.Sprintf("%s[1]() + %s[2]() * %s[1]()", f, f, f))
	}
}

func (g *generator) protected() {
	ok, e := g.name(), g.name()
	g.line("local %s, %s = %s", ok, e, pick(g, "pcall(function()", "xpcall(function()", "pcall(function()"))
	xp := strings.HasSuffix(strings.TrimSpace(g.b.String()), "= xpcall(function()")
	g.block(1 + g.IntN(2))
	if g.IntN(2) == 0 {
		g.line("error(%s%s)", g.value(1), pick(g, "", ", 0", ", 2"))
	}
	if xp {
		g.line("end, function(e) return 'h:' .. tostring(e) end)")
	} else {
		g.line("end)")
	}
	g.line("if not %s then self.error = tostring(%s) end", ok, e)
}

func (g *generator) metatable() {
	t := g.name()
	g.line("local %s = setmetatable({v = %s}, {", t, g.numberExpr(1))
	for _, m := range []string{
		"__index = function(t, k) return tostring(k) .. '!' end", "__index = {p = 1, q = 'q'}", "__newindex = function(t, k, v) rawset(t, k, 2) end",
		"__add = function(a, b) return 41 end", "__concat = function(a, b) return 'cat' end", "__call = function(t, x) return x end", "__unm = function() return -5 end",
		"__tostring = function(t) return 'T' .. tostring(t.v) end", "__eq = function() return true end", "__lt = function(a, b) return a.v < b.v end", "__metatable = 'locked'",
	} {
		if g.IntN(2) == 0 {
			g.line("  %s,", m)
		}
	}
	g.line("})")
	use := pick(g, "%s.p", "%s + 1", "%s .. 'x'", "%s(7)", "-%s", "tostring(%s)", "%s == {}", "getmetatable(%s)", "rawget(%s, 'p')", "#%s")
	r := g.name()
	g.line("local _, %s = pcall(function() %s.z = 1 return %s end)", r, t, fmt.Sprintf(use, t))
	g.line("self.meta = tostring(%s)", r)
}

func (g *generator) matches() {
	s := g.name()
	g.line("local %s = ''", s)
	g.line("for a, b in %s:gmatch(%s) do %s = %s .. tostring(a) .. tostring(b) if #%s > 100 then break end end", g.parenString(2), g.pattern(), s, s, s)
	g.declareLocal(numberVars, fmt.Sprintf("(%s:find(%s%s) or 0)", g.parenString(2), g.pattern(), pick(g, "", ", 2", ", -1", ", 1, true")))
	g.vars[stringVars] = append(g.vars[stringVars], s)
}

// sites pairs code that has a cache or a fast path with operands that it could mistake for each other.
// The code is the body of a function of two such operands, x and y.
var sites = []struct{ code, operands []string }{
	{ // keys of equal length, with a common prefix, or in another order
		[]string{"return {[x] = 1}", "return {[x] = 1, [y] = 2}", "return {id = x, [y] = true}", "return {a = x, b = y}", "local t = {a = 1} t[x] = 2 t[y] = nil return t"},
		[]string{"'a'", "'b'", "'ab'", "'ba'", "'id'", "'prefix-1'", "'prefix-2'", "'long-prefix-1'", "'long-prefix-2'", "1", "2", "false", "nil"},
	},
	{ // functions on one line, with equal code but other constants or upvalues, and other callables
		[]string{"return (x(1))", "return x(1)", "return x(y(1))"},
		[]string{"function() return 1 end", "function() return 2 end", "function(n) return n end", "function(...) return select('#', ...) end",
			"(function(n) return function() return n end end)(3)", "type", "tostring", "setmetatable({}, {__call = function() return 4 end})"},
	},
	{ // records whose field is at another position, is missing or is inherited
		[]string{"return x.b, y.b", "return x.len", "x.b = 7 return x", "x.b = nil return x", "return #x",
			"return x[1], x[2]", "return x[1.5], x[0], x[-1]", "x[2] = 7 return x", "x[1.5] = 7 return x"},
		[]string{"{a = 1, b = 2}", "{b = 3, c = 4}", "{a = 5, c = 6}", "{b = 7}", "{8, b = 9}", "{1, nil, 3}", "{[2] = 2, [1.5] = 3}", "{len = 1}", "'text'",
			"setmetatable({a = 1}, {__index = {10, b = 11}})", "setmetatable({}, {__newindex = function(t, k) rawset(t, k, 12) end})"},
	},
	{ // values that are equal, or print the same, only in some respects
		[]string{"return x .. y", "return x .. '-' .. y", "return type(x)", "return x == y, x ~= nil", "return x < y", "return x <= y", "return 1 / (x * y), 1 / (x - y)",
			"return x % y, 1 / -x", "local n = 0 for i = x, y do n = n + 1 if n == 3 then break end end return n"},
		[]string{"0", "-1", "1", "'1'", "1.5", "1e15", "2^53", "0/0", "''", "('x'):rep(120)", "{}", "h1", "false", "nil"},
	},
	{ // loops that share an iterator, or change their table
		[]string{
			"local l = {} for i, v in ipairs(x) do l[i] = v end return l",
			"local l = {} for k, v in pairs(x) do l[#l + 1] = k x[k] = nil end return l",
			"local l, f = {}, pairs(x) for k in f, y do l[#l + 1] = k end return l",
			"local l, f, t = {}, pairs(x) for k in f, t do l[#l + 1] = k break end for k in f, t do l[#l + 1] = k end return l",
		},
		[]string{"{}", "{1, 2, 3}", "{1, false, 3}", "{1, nil, 3}", "{a = 1, b = 2}", "{1, a = 2}", "setmetatable({1}, {__index = {1, 2}})"},
	},
}

// lookalikes generates code that runs one site with several similar operands in turn. It prints the
// results, so that they are compared even if the call fails later.
func (g *generator) lookalikes() {
	site := pick(g, sites...)
	operands := make([]string, 6)
	for i := range operands {
		operands[i] = pick(g, site.operands...)
	}
	f, list := g.name(), g.name()
	g.line("local function %s(x, y) %s end", f, pick(g, site.code...))
	g.line("local %s = {%s}", list, strings.Join(operands, ", "))
	g.line("for i = 1, %d do print(spell(pcall(%s, %s[i], %[3]s[i + 1]))) end", len(operands)-1, f, list)
}

// spellFunction defines the Lua function "spell", which formats its arguments with their entries.
const spellFunction = `local function spell(...)
  local parts = {}
  for i = 1, select('#', ...) do
    local v = select(i, ...)
    parts[#parts + 1] = tostring(v)
    if type(v) == 'table' then for k, w in pairs(v) do parts[#parts + 1] = tostring(k) .. '=' .. tostring(w) end end
  end
  return table.concat(parts, ' ')
end`

// topLevelCode generates a script's top-level code, which defines local variables for the methods
// to use. That code runs when the script is loaded, and again after every restore.
func (g *generator) topLevelCode() {
	g.line("local kept = %s", pick(g, "1", "2", "pcall(copy, {{{{{{{1}}}}}}})", "select('#', pcall(json.encode, {{{{{{1}}}}}}))", "#('x'):rep(5000)",
		"pcall(now)", "pcall(random)", "#table.concat({1, 2, 3}, '-')", "('a b c'):gsub('%a', string.upper)", "tostring(math.sin(1))", "{('k=v'):match('(%w+)=(%w+)')}"))
	// Occasionally keep an iterator at the top level, which makes the deploy fail.
	if g.IntN(12) == 0 {
		g.line("local it = %s", pick(g, "('a b c'):gmatch('%a')", "pairs({1, 2, 3})", "(function() local n = 0 return function() n = n + 1 return n end end)()"))
	} else {
		g.line("local function it() return %s end", pick(g, "kept", "shared[1]", "type(kept)"))
	}
}

// script returns a script that defines the named object.
func (g *generator) script(name string, version int, otherObjects []string) string {
	g.b.Reset()
	g.varCount, g.vars, g.objects = 0, [3][]string{}, nil
	g.line("local X = object(%q, {version = %d})", name, version)
	g.line("local shared = {1, 2, x = 'frozen'}")
	g.topLevelCode()
	g.line("local function h1(a, b) return a + b * %s end", pick(g, "2", "0.5", "-1"))
	g.line("local function h2(...) local t = {...} return %s, ... end", pick(g, "#t", "t[1]", "shared.x"))
	g.line("%s", spellFunction)
	g.line("function X:init() self.n = 0 self.list = {} self.map = {} self.nums = {} self.made = index() end")
	g.line("function X:migrate(from) self.n = self.n + from self.list = self.list or {} %s end", pick(g, "", "", "", "error('no')", "emit('migrated', from)"))
	g.line("function X.replicated:fire(x) self.fired = (self.fired or 0) + 1 self.last = x %s end", pick(g, "", "emit('fired', x)", "if self.fired > 3 then error('bad') end", "after(1, 'fire', self.fired)"))
	for i := range 2 {
		g.line("function X.replicated:m%d(p, q, ...)", i+1)
		// Only the second method, m2, may call other objects, and it calls only their method m1.
		// This keeps the chains of calls short.
		if i > 0 {
			g.objects = otherObjects
		}
		g.scoped(func() {
			g.declareLocal(numberVars, "(tonumber(p) or 3)")
			g.declareLocal(stringVars, "tostring(q)")
			for range 2 + g.IntN(4) {
				g.statement()
			}
			g.line("return %s, %s, ...", g.value(2), g.value(2))
		})
		g.line("end")
	}
	g.line("function X.query:q(k) local s = '' for k, v in pairs(self) do s = s .. tostring(k) .. ':' .. tostring(v) .. ';' end return s, self.list, #self.nums, self[k], %s end", pick(g, "json.encode(self.map)", "math.sin(self.n)", "copy(self.map)"))
	return g.b.String()
}

// argument returns a random MessagePack value for use as a call argument. depth limits its nesting.
func (g *generator) argument(depth int) []byte {
	switch g.IntN(9) {
	case 0:
		return codec.AppendNil(nil)
	case 1:
		return codec.AppendBool(nil, g.IntN(2) == 0)
	case 2, 3:
		return codec.AppendNumber(nil, pick(g, 0, 1, -1, 2.5, 1e300, 1<<53, float64(g.IntN(100))))
	case 4, 5:
		return codec.AppendString(nil, pick(g, "", "a", "x=y", "\xff\x00", "12", "hello"))
	}
	if depth == 0 {
		return codec.AppendInt(nil, int64(g.IntN(10)))
	}
	n := g.IntN(4)
	if g.IntN(2) == 0 {
		b := codec.AppendArrayLen(nil, n)
		for range n {
			b = append(b, g.argument(depth-1)...)
		}
		return b
	}
	b := codec.AppendMapLen(nil, n)
	for i := range n {
		b = append(codec.AppendString(b, string(rune('a'+i))), g.argument(depth-1)...)
	}
	return b
}

func (g *generator) arguments() []byte {
	n := g.IntN(4)
	b := codec.AppendArrayLen(nil, n)
	for range n {
		b = append(b, g.argument(2)...)
	}
	return b
}

// objectName returns a random object name. Most of the time, an object with that name exists.
func (g *generator) objectName() string {
	return pick(g, "o1", "o1", "o1", "o1", "o2", "o2", "o2", "i1", "i1", "i2", "none")
}

func (g *generator) deploy(version int) []byte {
	scripts := []command.Script{{Name: "o1.lua", Source: g.script("o1", version, []string{"o2"})}}
	switch g.IntN(3) {
	case 0:
		scripts = append(scripts, command.Script{Name: "i2.lua", Source: `object("i2", "o1")`})
	case 1:
		scripts[0].Source += pick(g, "\nlocal x = = 1", "\nerror('chunk')", "\nos.exit()", "\nwhile true do end", "\nlocal Y = object 'o2'")
	}
	return command.AppendDeploy(nil, 1, 1, scripts)
}

// command returns a random state machine command. *version is the version number that the generated
// scripts declare for their objects. It may be increased if the command is a deploy.
func (g *generator) command(version *int) []byte {
	switch g.IntN(24) {
	case 0, 1:
		return command.AppendTick(nil)
	case 2:
		return command.AppendCreate(nil, 1, 1, pick(g, "i1", "i1", "i2", "i2", "end", "o1"), pick(g, "o1", "o2", "o1", "none"))
	case 3:
		if g.IntN(3) > 0 {
			return command.AppendTick(nil)
		}
		return command.AppendDrop(nil, 1, 1, pick(g, "i1", "i2", "i2", "o2", "none"))
	case 4:
		if g.IntN(3) == 0 {
			*version += g.IntN(3)
			return g.deploy(*version - g.IntN(2))
		}
		return command.AppendCall(nil, 1, 1, "o1", "q", nil)
	case 5:
		return command.AppendSetting(nil, 1, 1, pick(g, "instructions", "events", "nesting", "none", "message_bytes", "session_ttl"), pick(g, 5000.0, 20000, 3, 50, 1.5, 100))
	case 6:
		b := command.AppendCall(nil, 1, 1, "o1", "m1", g.arguments())
		return b[:g.IntN(len(b))]
	}
	call := command.AppendCall(nil, uint64(g.IntN(3)), 1, g.objectName(), pick(g, "m1", "m2", "m1", "m2", "m2", "fire"), g.arguments())
	if g.IntN(2) == 0 {
		return call
	}
	return g.inSession(call)
}

// inSession wraps a call so that it runs in the generator's session. The call usually gets the next
// sequence number. Sometimes it gets an earlier number, or the ID of an unknown session.
func (g *generator) inSession(call []byte) []byte {
	serial, session := g.serial+1, g.session
	switch g.IntN(10) {
	case 0, 1:
		serial = g.serial - min(uint64(g.IntN(4)), g.serial)
	case 2:
		serial += uint64(g.IntN(2000))
	case 3:
		session += uint64(g.IntN(2))
	default:
		g.serial = serial
		g.acked += uint64(g.IntN(int(g.serial-g.acked))) * uint64(g.IntN(2))
	}
	return command.AppendIn(nil, call, session, serial, g.acked)
}
