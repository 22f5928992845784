package luatest

import (
	"fmt"
	"strings"
)

const (
	depthMax  = 4  // the deepest nesting of blocks, including functions
	timesMax  = 50 // the most times that a statement may run in one call
	showTimes = 10 // like timesMax, but for a statement that writes output
)

// block generates up to n Lua statements, followed by code that prints the variables they declared.
// That output reveals whether the interpreter changed a variable by mistake. Any functions passed
// as the final arguments are then called to generate the end of the block.
func (w *generator) block(n int, last ...func()) {
	outer := len(w.vars)
	w.scoped(func() {
		for range n {
			w.statement()
		}
		w.printVariables(outer)
		for _, f := range last {
			f()
		}
	})
}

func (w *generator) scoped(body func()) {
	outer := len(w.vars)
	w.nesting++
	w.indent++
	body()
	w.indent--
	w.nesting--
	w.vars = w.vars[:outer]
}

// printVariables generates Lua code that prints the most recently declared variables in scope. Only
// the variables from w.vars[first] onwards are considered.
func (w *generator) printVariables(first int) {
	if !w.logs || w.times > showTimes {
		return
	}
	var names []string
	for _, v := range w.vars[max(first, len(w.vars)-8):] {
		if v.kind <= record && !strings.Contains(v.name, ".") {
			names = append(names, v.name)
		}
	}
	if len(names) > 0 {
		w.line("out(%s)", strings.Join(names, ", "))
	}
}

func (w *generator) statement() {
	deep := w.nesting > depthMax || w.times > timesMax
	switch n := w.IntN(32); {
	case n < 4:
		w.local()
	case n < 9 || deep:
		w.assign()
	case n < 11:
		w.multipleAssignment()
	case n < 13:
		w.store()
	case n < 16:
		w.branch()
	case n < 20:
		w.loop()
	case n < 23:
		w.closure()
	case n < 25:
		w.closures()
	case n < 27:
		w.protectedCall()
	case n < 28:
		w.line("do")
		w.block(2)
		w.line("end")
	case n < 29:
		w.object()
	case n < 30:
		w.operators()
	case n < 31:
		w.exitStatement()
	default:
		w.recursion()
	}
}

func (w *generator) local() {
	switch w.IntN(7) {
	case 0, 1:
		k := pick(w, number, text)
		e := w.expression(k, 2)
		v := w.name()
		w.line("local %s = %s", v, e)
		w.declare(k, v, 0)
		w.limitSize(k, v, e)
	case 2:
		e := w.bareValue(3)
		w.line("local %s = %s", w.declare(whatever, w.name(), 0), e)
	case 3:
		e := w.list(2)
		if w.randomVariable(list) == e {
			e = "{(" + w.number(1) + ")}"
		}
		w.line("local %s = %s", w.declare(list, w.name(), 0), e)
	case 4:
		e := w.call(function, 2)
		a, b := w.name(), w.name()
		w.line("local %s, %s = %s", a, b, e)
		if a != b {
			w.declare(number, a, 0)
		}
		w.declare(whatever, b, 0)
	case 5:
		a, b := w.name(), w.name()
		w.line("local %s, %s = %s", a, b, pick(w, w.bareValue(1), w.bareValue(1)+", "+w.bareValue(1), w.values(1)))
		w.declare(whatever, a, 0)
		w.declare(whatever, b, 0)
	case 6:
		a := w.name()
		e := w.anyValue(1)
		w.line("local %s = {a = %s, %s}", a, e, pick(w, "b = "+w.text(1), `["b"] = `+w.number(1), "c = "+w.anyValue(1)+" and 1"))
		w.declare(record, a, 0)
	}
}

// limitSize generates Lua code that keeps the variable v small after the expression e has been
// assigned to v. Without that code, a number or a string could grow without limit in a loop.
func (w *generator) limitSize(k kind, v, e string) {
	switch {
	case k == number && strings.ContainsAny(e, "*^(") || k == number && w.times > 1:
		w.line("if %s > 1e6 or %s < -1e6 then %s = %s %% 1009 end", v, v, v, v)
	case k == text && strings.ContainsAny(e, ".("):
		w.line("if #%s > 60 then %s = %s:sub(1, 9) end", v, v, v)
	}
}

// target returns an assignable variable, or "" if there is none.
func (w *generator) target(k kind) string {
	for range 3 {
		if v := w.randomVariable(k); !strings.HasPrefix(v, counter) {
			return v
		}
	}
	return ""
}

func (w *generator) assign() {
	k := pick(w, number, text, whatever, whatever)
	v := w.target(k)
	if v == "" {
		w.local()
		return
	}
	e := ""
	switch {
	case k == whatever:
		e = w.bareValue(3)
	case k == text && w.chance(2):
		w.line("%s = %s", v, pick(w, v+` .. "!"`, `"<" .. `+v, v+" .. "+w.number(0)))
		return
	case k == number && w.chance(2):
		w.line("%s = %s", v, pick(w, v+" + 1", "3 - "+v, v+" % 5", w.number(0)+" + "+v))
		return
	default:
		e = w.expression(k, 3)
	}
	w.line("%s = %s", v, e)
	w.limitSize(k, v, e)
}

// multipleAssignment generates one statement that assigns several variables, fields and list items.
func (w *generator) multipleAssignment() {
	k := pick(w, number, text, whatever)
	a, b := w.target(k), w.target(k)
	t := w.randomVariable(list)
	if a == "" || b == "" || t == "" {
		w.local()
		return
	}
	i := func() string { return fmt.Sprintf("math.floor(%s) %% #%s + 1", w.safeIndex(1), t) }
	switch w.IntN(7) {
	case 0:
		w.line("%s, %s = %s, %s", a, b, b, a)
	case 1:
		w.line("%s, %s = %s, %s", a, b, w.expression(k, 0), a)
	case 2:
		w.line("%s[%s], %s[%s] = %s[1], %s", t, i(), t, i(), t, w.safeIndex(1))
	case 3:
		v := w.declare(number, w.name(), 0)
		w.line("local %s = 1", v)
		w.line("%s", pick(w, fmt.Sprintf("%s, %s[%s] = %s + 1, %s", v, t, v, v, w.safeIndex(1)), fmt.Sprintf("%s[%s], %s = %s, %s[%s]", t, v, v, w.safeIndex(1), t, v)))
		w.limitSize(number, v, "(")
	case 4:
		if n, x := w.target(number), w.target(whatever); n != "" && x != "" && n != x {
			w.line("%s, %s = %s", n, x, w.call(function, 1))
			w.limitSize(number, n, "(")
		}
	case 5:
		if x := w.target(whatever); x != "" {
			w.line("%s, %s = %s, %s", x, a, w.bareValue(2), a)
		}
	case 6:
		r, x := w.randomVariable(record), w.target(whatever)
		if r != "" && x != "" {
			w.line("%s.a, %s, %s.b = %s, %s.a, %s", r, x, r, x, r, w.bareValue(1))
		}
	}
}

// safeIndex returns a numeric Lua expression for use in an assignment to a list item. The
// expression calls none of the program's functions, because such a call could shorten the list, and
// the assignment would then leave a gap.
func (w *generator) safeIndex(depth int) string {
	leaf := w.leaf
	w.leaf = true
	defer func() { w.leaf = leaf }()
	return w.number(depth)
}

// store generates a write to a table.
func (w *generator) store() {
	t, r := w.randomVariable(list), w.randomVariable(record)
	if t == "" || r == "" {
		w.local()
		return
	}
	switch w.IntN(6) {
	case 0:
		w.line("%s[math.floor(%s) %% #%s + 1] = %s", t, w.safeIndex(1), t, w.safeIndex(2))
	case 1:
		w.line("if #%s < 9 then %s[#%s + 1] = %s end", t, t, t, w.safeIndex(2))
	case 2:
		w.line("if #%s < 9 then table.insert(%s, %s(%s)) end", t, t, pick(w, "", "1, "), w.number(2))
	case 3:
		w.line("if #%s > 2 then table.remove(%s%s) end", t, t, pick(w, "", ", 1"))
	case 4, 5:
		w.line("%s%s = %s", r, pick(w, ".a", ".b", `["c"]`), w.bareValue(2))
	}
}

func (w *generator) branch() {
	w.line("if %s then", w.bareValue(2))
	w.block(1 + w.IntN(2))
	if w.chance(3) {
		w.line("elseif %s then", w.bareValue(2))
		w.block(1)
	}
	if w.chance(2) {
		w.line("else")
		w.block(1 + w.IntN(2))
	}
	w.line("end")
}

// exitStatement generates an "if" statement whose body ends in a break, a goto or a return.
func (w *generator) exitStatement() {
	var ways []string
	if w.inLoop {
		ways = append(ways, "break")
	}
	for _, l := range w.labels {
		ways = append(ways, "goto "+l)
	}
	if w.gives == function || w.gives == method {
		ways = append(ways, "return")
	}
	if len(ways) == 0 {
		w.assign()
		return
	}
	w.line("if %s then", w.bareValue(1))
	w.scoped(func() {
		if w.chance(3) {
			w.assign()
		}
		way := pick(w, ways...)
		// The assignment generated above may have declared a local that shadows another variable.
		// Generate the return values after it, so that they match what is now in scope.
		if way == "return" {
			way += " " + w.results()
		}
		w.line("%s", way)
	})
	w.line("end")
}

// results returns the expressions for a function's or method's return statement.
func (w *generator) results() string {
	if w.gives == method {
		return w.text(1) + ", " + w.number(1)
	}
	if w.chance(3) {
		return w.call(function, 1) // returning this call makes it a tail call
	}
	out := w.number(1)
	if w.chance(2) {
		out += ", " + w.bareValue(1)
	}
	if w.varargs && w.chance(3) {
		out += ", ..."
	}
	return out
}

// counter is the prefix of the names of loop counters. A generated program must not assign to these
// variables, or its loops might not end.
const counter = "k"

func (w *generator) freshName(prefix string) string {
	w.fresh++
	return fmt.Sprintf("%s%d", prefix, w.fresh)
}

func (w *generator) loop() {
	const rounds = 3
	if w.jumps && w.chance(4) {
		w.gotoLoop(rounds)
		return
	}
	done := ""
	outer := *w.frame
	if w.jumps && w.chance(3) {
		done = w.freshName("done")
		w.labels = append(w.labels[:len(w.labels):len(w.labels)], done)
	}
	body := func(vars ...variable) {
		next := ""
		w.times, w.inLoop = w.times*rounds, true
		if w.jumps && w.chance(2) {
			next = w.freshName("next")
			w.labels = append(w.labels[:len(w.labels):len(w.labels)], next)
		}
		n := len(w.vars)
		w.vars = append(w.vars, vars...)
		w.block(1 + w.IntN(4))
		w.vars = w.vars[:n]
		if next != "" {
			w.line("  ::%s::", next)
		}
	}
	v, x := w.name(), w.name()
	switch w.IntN(8) {
	case 0, 1:
		w.line("for %s = %s do", v, pick(w, "1, 3", "3, 1, -1", "0, 1, 0.5", "1, 2", `"1", "3"`, fmt.Sprintf("1, math.min(3, (%s))", w.number(1)), "3, 1"))
		body(variable{v, number, 0})
		w.line("end")
	case 2:
		k := w.freshName(counter)
		w.line("local %s = 0", k)
		w.line("while %s < %d and (%s) do", k, rounds, w.bareValue(2))
		w.line("  %s = %s + 1", k, k)
		body(variable{k, number, 0})
		w.line("end")
	case 3, 4:
		k := w.freshName(counter)
		w.line("local %s = 0", k)
		w.line("repeat")
		w.scoped(func() {
			w.line("%s = %s + 1", k, k)
			w.line("local %s = %s", v, w.number(1))
			w.declare(number, v, 0)
			f := w.randomVariable(functions)
			if f != "" {
				w.line("if #%s < 9 then %s[#%s + 1] = function() %s = %s + 1 return %s end end", f, f, f, v, v, v)
			}
			w.line("do")
			body()
			w.line("end")
		})
		w.line("until %s >= %d or (%s > %s)", k, rounds, v, pick(w, "2", "5", "100"))
	case 5:
		w.line("for %s, %s in %s do", v, x, pick(w, "ipairs({%s, (%s)})", "pairs({%s, (%s)})", "next, {%s, (%s)}")+"")
		w.lines[len(w.lines)-1] = fmt.Sprintf(w.lines[len(w.lines)-1], w.number(1), w.number(1))
		if v == x {
			body(variable{x, number, 0})
		} else {
			body(variable{v, number, 0}, variable{x, number, 0})
		}
		w.line("end")
	case 6:
		c := w.freshName(counter)
		w.line("local %s = 0", c)
		w.line("for %s in function() %s = %s + 1 if %s < %d then return %s end end do", v, c, c, c, rounds, c)
		body(variable{v, number, 0})
		w.line("end")
	case 7:
		w.line("for %s in %s:sub(1, 3):gmatch(%s) do", v, w.paren(1), pick(w, `"."`, `"%a"`, `"%d?"`))
		body(variable{v, text, 0})
		w.line("end")
	}
	cost := w.cost
	*w.frame = outer
	w.cost = cost
	if done != "" {
		w.line("::%s::", done)
	}
}

// gotoLoop generates a loop with a backward goto.
func (w *generator) gotoLoop(rounds int) {
	outer := *w.frame
	k, again, v := w.freshName(counter), w.freshName("again"), w.name()
	w.line("do")
	w.scoped(func() {
		w.line("local %s = 0", k)
		w.line("::%s::", again)
		w.times *= rounds
		w.line("%s = %s + 1", k, k)
		w.line("local %s = %s", v, w.number(1))
		w.declare(number, v, 0)
		for range 1 + w.IntN(3) {
			w.statement()
		}
		w.line("if %s < %d then goto %s end", k, rounds, again)
	})
	w.line("end")
	cost := w.cost
	*w.frame = outer
	w.cost = cost
}

// function generates a Lua function: a prefix such as "local function f", the parameter list, the
// body, the closing "end" and a suffix. The first two parameters are that prefix and suffix. The
// result is the Lua function's cost, which is the estimated number of lines that one call executes.
func (w *generator) function(before, after string, gives kind, leaf bool) int {
	outer := w.frame
	w.frame = &frame{times: 1, gives: gives, leaf: outer.leaf || leaf, logs: outer.logs && gives != method, varargs: w.chance(2)}
	p, q := w.freshName("p"), w.freshName("q")
	params := p + ", " + q
	vars := []variable{{p, number, 0}, {q, whatever, 0}}
	if gives == method {
		vars[1].kind = text
		// Generated code may use self in a method of an ordinary table, but not in a method of the
		// replicated object. The latter also runs as a query, where a write to self would fail.
		if !strings.HasPrefix(before, definition) {
			vars = append(vars, variable{"self", record, 0})
		}
	}
	// Generated methods never take varargs. This makes a named parameter the last one, a case that
	// gopher-lua's own compiler gets wrong (see "last parameter" in cases_test.go).
	if w.varargs && gives != method {
		params += ", ..."
	} else {
		w.varargs = false
	}
	w.line("%s(%s)", before, params)
	w.scoped(func() {
		w.vars = append(w.vars, vars...)
		w.logs = w.logs && w.chance(3)
		// A method of the replicated object gets a local state table and does not read self. The
		// contents of self differ between environments, because the query variant of the program
		// writes to a copy of self.
		if strings.HasPrefix(before, definition) {
			w.line("local state = {n = 2, map = {a = 1}}")
		}
		for range w.IntN(4) {
			w.statement()
		}
		w.line("return %s", w.results())
	})
	cost := w.cost
	w.frame = outer
	w.line("end%s", after)
	return cost
}

func (w *generator) closure() {
	f := w.freshName("f")
	var cost int
	switch w.IntN(3) {
	case 0:
		cost = w.function("local function "+f, "", function, false)
	case 1:
		cost = w.function("local "+f+" = function", "", function, false)
	case 2:
		w.line("local %s", f)
		cost = w.function(f+" = function", "", function, false)
	}
	w.declare(function, f, cost)
	if n := w.randomVariable(number); w.logs && n != "" && cost*w.times < costMax {
		w.line("out(%s(%s), %s)", f, w.numberFirst(1), n)
	}
}

// closures generates code that creates a table of functions, or appends a function to an existing
// table. To rule out recursion, such a function never calls the program's other functions.
func (w *generator) closures() {
	fs := w.randomVariable(functions)
	if fs == "" || w.chance(4) {
		fs = w.freshName("fs")
		w.line("local %s = {function(p, ...) %sreturn p, ... end}", fs, w.sideEffect())
		w.declare(functions, fs, closureCost)
		return
	}
	w.line("if #%s < 9 then", fs)
	w.scoped(func() {
		from := len(w.lines)
		if cost := w.function(fmt.Sprintf("%s[#%s + 1] = function", fs, fs), "", function, true); cost > closureCost {
			w.lines = w.lines[:from]
		}
	})
	w.line("end")
}

// closureCost is the maximum cost of calling a function that is stored in a table.
const closureCost = 30

// protectedCall generates a protected call, which usually catches an error.
func (w *generator) protectedCall() {
	ok, e := w.name(), w.freshName("e")
	outer := w.frame
	with := pick(w, "pcall", "pcall", "xpcall")
	w.line("local %s, %s = %s(function(...)", ok, e, with)
	w.frame = &frame{times: outer.times, logs: outer.logs, leaf: outer.leaf, varargs: true, gives: whatever}
	shown := e
	w.block(1+w.IntN(3), func() {
		switch w.IntN(6) {
		case 0, 1:
			// Print only the type of the error, because our runtime error messages differ from
			// Lua's.
			shown = "type(" + e + ")"
			w.line("%s", pick(w, "local z z.a = 1", "local z = nil + 1", "local z = nil z()", `local z = #nil`, `local z = 1 < "x"`, `local z = {} .. "x"`, "state.none.a = 1", `local z = ("x").y.z`, "return nil .. 1"))
		case 2, 3:
			w.line("error(%s)", pick(w, `"bad"`, w.text(1), w.text(1)+", 1", w.text(1)+", 0", "{a = "+w.number(1)+"}", "12, 0", "true"))
		case 4:
			w.line("if %s then error(%s, 0) end", w.bareValue(1), w.text(1))
			w.line("return %s", w.text(1))
		}
	})
	cost := w.cost
	w.frame = outer
	w.cost += cost
	if with == "xpcall" {
		w.line("end, function(e) %sreturn e end)", w.sideEffect())
	} else {
		w.line("end, %s)", w.values(1))
	}
	w.declare(whatever, ok, 0)
	if w.logs && w.times <= showTimes {
		w.line("out(%s, %s)", ok, shown)
	}
}

// object generates a table with a method.
func (w *generator) object() {
	o, m := w.freshName("o"), w.freshName("m")
	w.line("local %s = {a = %s}", o, w.number(1))
	w.declare(record, o, 0)
	cost := w.function("function "+o+":"+m, "", method, false)
	w.declare(method, o+":"+m, cost)
}

// operators generates a table whose metatable defines operators.
func (w *generator) operators() {
	t, varargs := w.freshName("t"), w.varargs
	w.varargs = false
	w.line("local %s = setmetatable({a = 1}, {", t)
	w.line("  __index = function(t, k) %sreturn k .. %s end,", w.sideEffect(), w.text(0))
	w.line("  __newindex = function(t, k, v) %srawset(t, k, v and %s) end,", w.sideEffect(), w.number(0))
	w.line("  __call = function(t, ...) %sreturn select('#', ...), ... end,", w.sideEffect())
	w.line("  __add = function(a, b) return %s end, __sub = function(a, b) return type(a) end, __unm = function(a) return %s end,", w.number(0), w.anyValue(1))
	w.line("  __concat = function(a, b) return type(a) .. type(b) end, __eq = function() return true end,")
	w.line("  __lt = function(a, b) return %s end, __le = function(a, b) return %s end,", w.bareValue(1), w.bareValue(1))
	w.line("})")
	w.varargs = varargs
	w.line("%s.b = %s", t, w.bareValue(1))
	if w.logs && w.times <= showTimes {
		w.line("out(%s.b, %s.x, %s + 1, 1 - %s, -%s, %s .. 1, 2 .. %s, %s < %s, %s >= %s, %s(%s))", t, t, t, t, t, t, t, t, t, t, t, t, w.values(1))
	}
}

func (w *generator) recursion() {
	f, n, x := w.freshName("f"), w.freshName(counter), w.name()
	w.line("local function %s(%s, ...)", f, n)
	w.line("  local %s = %s * 2", x, n)
	w.line("  if %s < 1 then return 0, ... end", n)
	w.line("  %s", pick(w, fmt.Sprintf("return %s(%s - 1, %s, ...)", f, n, x), fmt.Sprintf("return %s + %s(%s - 1, ...)", x, f, n), fmt.Sprintf("local r = %s(%s - 1) return r + %s, %s", f, n, x, n)))
	w.line("end")
	if w.logs && w.times <= showTimes {
		w.line("out(%s(%s))", f, pick(w, "1", "3", "5"))
	}
}
