package luatest

import (
	"fmt"
	"strings"
)

const (
	depthMax            = 4  // the deepest nesting of blocks, including functions
	repetitionsMax      = 50 // the most times that a statement may run in one call
	printRepetitionsMax = 10 // the most times that a statement that prints may run in one call
)

// block generates up to n Lua statements, followed by code that prints the variables they declared.
// That output reveals whether the interpreter changed a variable by mistake. The functions in
// epilogue, if any, are then called to generate the end of the block.
func (w *generator) block(n int, epilogue ...func()) {
	outer := len(w.vars)
	w.scoped(func() {
		for range n {
			w.statement()
		}
		w.printVariables(outer)
		for _, f := range epilogue {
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
	if !w.mayPrint || w.repetitions > printRepetitionsMax {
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
	deep := w.nesting > depthMax || w.repetitions > repetitionsMax
	switch n := w.IntN(32); {
	case n < 4:
		w.local()
	case n < 9 || deep:
		w.assign()
	case n < 11:
		w.multipleAssignment()
	case n < 13:
		w.tableWrite()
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
		v := w.variableName()
		w.line("local %s = %s", v, e)
		w.declare(k, v, 0)
		w.limitSize(k, v, e)
	case 2:
		e := w.unparenthesizedValue(3)
		w.line("local %s = %s", w.declare(anyScalar, w.variableName(), 0), e)
	case 3:
		e := w.list(2)
		if w.randomVariable(list) == e {
			e = "{(" + w.number(1) + ")}"
		}
		w.line("local %s = %s", w.declare(list, w.variableName(), 0), e)
	case 4:
		e := w.callExpression(function, 2)
		a, b := w.variableName(), w.variableName()
		w.line("local %s, %s = %s", a, b, e)
		if a != b {
			w.declare(number, a, 0)
		}
		w.declare(anyScalar, b, 0)
	case 5:
		a, b := w.variableName(), w.variableName()
		w.line("local %s, %s = %s", a, b, pick(w, w.unparenthesizedValue(1), w.unparenthesizedValue(1)+", "+w.unparenthesizedValue(1), w.expressionList(1)))
		w.declare(anyScalar, a, 0)
		w.declare(anyScalar, b, 0)
	case 6:
		a := w.variableName()
		e := w.anyValue(1)
		w.line("local %s = {a = %s, %s}", a, e, pick(w, "b = "+w.text(1), `["b"] = `+w.number(1), "c = "+w.anyValue(1)+" and 1"))
		w.declare(record, a, 0)
	}
}

// limitSize generates Lua code that keeps the variable v small after the expression e has been
// assigned to v. Without that code, a number or a string could grow without limit in a loop.
func (w *generator) limitSize(k kind, v, e string) {
	switch {
	case (k == number && strings.ContainsAny(e, "*^(")) || (k == number && w.repetitions > 1):
		w.line("if %s > 1e6 or %s < -1e6 then %s = %s %% 1009 end", v, v, v, v)
	case k == text && strings.ContainsAny(e, ".("):
		w.line("if #%s > 60 then %s = %s:sub(1, 9) end", v, v, v)
	}
}

// assignableVariable returns a random variable of kind k that is not a loop counter, or "" if there
// is none.
func (w *generator) assignableVariable(k kind) string {
	for range 3 {
		if v := w.randomVariable(k); !strings.HasPrefix(v, counterPrefix) {
			return v
		}
	}
	return ""
}

func (w *generator) assign() {
	k := pick(w, number, text, anyScalar, anyScalar)
	v := w.assignableVariable(k)
	if v == "" {
		w.local()
		return
	}
	e := ""
	switch {
	case k == anyScalar:
		e = w.unparenthesizedValue(3)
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
	k := pick(w, number, text, anyScalar)
	a, b := w.assignableVariable(k), w.assignableVariable(k)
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
		v := w.declare(number, w.variableName(), 0)
		w.line("local %s = 1", v)
		w.line("%s", pick(w, fmt.Sprintf("%s, %s[%s] = %s + 1, %s", v, t, v, v, w.safeIndex(1)), fmt.Sprintf("%s[%s], %s = %s, %s[%s]", t, v, v, w.safeIndex(1), t, v)))
		w.limitSize(number, v, "(")
	case 4:
		if n, x := w.assignableVariable(number), w.assignableVariable(anyScalar); n != "" && x != "" && n != x {
			w.line("%s, %s = %s", n, x, w.callExpression(function, 1))
			w.limitSize(number, n, "(")
		}
	case 5:
		if x := w.assignableVariable(anyScalar); x != "" {
			w.line("%s, %s = %s, %s", x, a, w.unparenthesizedValue(2), a)
		}
	case 6:
		r, x := w.randomVariable(record), w.assignableVariable(anyScalar)
		if r != "" && x != "" {
			w.line("%s.a, %s, %s.b = %s, %s.a, %s", r, x, r, x, r, w.unparenthesizedValue(1))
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

// tableWrite generates a Lua statement that modifies a table: it sets a field, or sets, inserts or
// removes a list item.
func (w *generator) tableWrite() {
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
		w.line("%s%s = %s", r, pick(w, ".a", ".b", `["c"]`), w.unparenthesizedValue(2))
	}
}

func (w *generator) branch() {
	w.line("if %s then", w.unparenthesizedValue(2))
	w.block(1 + w.IntN(2))
	if w.chance(3) {
		w.line("elseif %s then", w.unparenthesizedValue(2))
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
	var exits []string
	if w.inLoop {
		exits = append(exits, "break")
	}
	for _, l := range w.labels {
		exits = append(exits, "goto "+l)
	}
	if w.funcKind == function || w.funcKind == method {
		exits = append(exits, "return")
	}
	if len(exits) == 0 {
		w.assign()
		return
	}
	w.line("if %s then", w.unparenthesizedValue(1))
	w.scoped(func() {
		if w.chance(3) {
			w.assign()
		}
		exit := pick(w, exits...)
		// The assignment generated above may have declared a local that shadows another variable.
		// Generate the return values after it, so that they match what is now in scope.
		if exit == "return" {
			exit += " " + w.returnValues()
		}
		w.line("%s", exit)
	})
	w.line("end")
}

// returnValues returns the expressions for a function's or method's return statement.
func (w *generator) returnValues() string {
	if w.funcKind == method {
		return w.text(1) + ", " + w.number(1)
	}
	if w.chance(3) {
		return w.callExpression(function, 1) // returning this call makes it a tail call
	}
	out := w.number(1)
	if w.chance(2) {
		out += ", " + w.unparenthesizedValue(1)
	}
	if w.varargs && w.chance(3) {
		out += ", ..."
	}
	return out
}

// counterPrefix is the prefix of the names of loop counters. A generated program must not assign to
// these variables, or its loops might not end.
const counterPrefix = "k"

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
		w.repetitions, w.inLoop = w.repetitions*rounds, true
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
	v, x := w.variableName(), w.variableName()
	switch w.IntN(8) {
	case 0, 1:
		w.line("for %s = %s do", v, pick(w, "1, 3", "3, 1, -1", "0, 1, 0.5", "1, 2", `"1", "3"`, fmt.Sprintf("1, math.min(3, (%s))", w.number(1)), "3, 1"))
		body(variable{v, number, 0})
		w.line("end")
	case 2:
		k := w.freshName(counterPrefix)
		w.line("local %s = 0", k)
		w.line("while %s < %d and (%s) do", k, rounds, w.unparenthesizedValue(2))
		w.line("  %s = %s + 1", k, k)
		body(variable{k, number, 0})
		w.line("end")
	case 3, 4:
		k := w.freshName(counterPrefix)
		w.line("local %s = 0", k)
		w.line("repeat")
		w.scoped(func() {
			w.line("%s = %s + 1", k, k)
			w.line("local %s = %s", v, w.number(1))
			w.declare(number, v, 0)
			f := w.randomVariable(functionList)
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
		c := w.freshName(counterPrefix)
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
	k, label, v := w.freshName(counterPrefix), w.freshName("again"), w.variableName()
	w.line("do")
	w.scoped(func() {
		w.line("local %s = 0", k)
		w.line("::%s::", label)
		w.repetitions *= rounds
		w.line("%s = %s + 1", k, k)
		w.line("local %s = %s", v, w.number(1))
		w.declare(number, v, 0)
		for range 1 + w.IntN(3) {
			w.statement()
		}
		w.line("if %s < %d then goto %s end", k, rounds, label)
	})
	w.line("end")
	cost := w.cost
	*w.frame = outer
	w.cost = cost
}

// function generates a Lua function. It writes prefix (such as "local function f"), the parameter
// list, the body, the closing "end", and then suffix. It returns the Lua function's cost, which is
// the estimated number of lines that one call executes.
func (w *generator) function(prefix, suffix string, funcKind kind, leaf bool) int {
	outer := w.frame
	w.frame = &frame{repetitions: 1, funcKind: funcKind, leaf: outer.leaf || leaf, mayPrint: outer.mayPrint && funcKind != method, varargs: w.chance(2)}
	p, q := w.freshName("p"), w.freshName("q")
	params := p + ", " + q
	vars := []variable{{p, number, 0}, {q, anyScalar, 0}}
	if funcKind == method {
		vars[1].kind = text
		// Generated code may use self in a method of an ordinary table, but not in a method of the
		// replicated object. The latter also runs as a query, where a write to self would fail.
		if !strings.HasPrefix(prefix, methodPrefix) {
			vars = append(vars, variable{"self", record, 0})
		}
	}
	// Generated methods never take varargs. This makes a named parameter the last one, a case that
	// gopher-lua's own compiler gets wrong (see "last parameter" in cases_test.go).
	if w.varargs && funcKind != method {
		params += ", ..."
	} else {
		w.varargs = false
	}
	w.line("%s(%s)", prefix, params)
	w.scoped(func() {
		w.vars = append(w.vars, vars...)
		w.mayPrint = w.mayPrint && w.chance(3)
		// A method of the replicated object gets a local state table and does not read self. The
		// contents of self differ between environments, because the query variant of the program
		// writes to a copy of self.
		if strings.HasPrefix(prefix, methodPrefix) {
			w.line("local state = {n = 2, map = {a = 1}}")
		}
		for range w.IntN(4) {
			w.statement()
		}
		w.line("return %s", w.returnValues())
	})
	cost := w.cost
	w.frame = outer
	w.line("end%s", suffix)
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
	if n := w.randomVariable(number); w.mayPrint && n != "" && cost*w.repetitions < costMax {
		w.line("out(%s(%s), %s)", f, w.argumentList(1), n)
	}
}

// closures generates code that creates a table of functions, or appends a function to an existing
// table. To rule out recursion, such a function never calls the program's other functions.
func (w *generator) closures() {
	fs := w.randomVariable(functionList)
	if fs == "" || w.chance(4) {
		fs = w.freshName("fs")
		w.line("local %s = {function(p, ...) %sreturn p, ... end}", fs, w.sideEffect())
		w.declare(functionList, fs, closureCost)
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

// closureCost is the maximum cost, in executed lines, of calling a function that is stored in a
// table.
const closureCost = 30

// protectedCall generates a call to Lua's pcall or xpcall, with a function that usually raises an
// error.
func (w *generator) protectedCall() {
	ok, e := w.variableName(), w.freshName("e")
	outer := w.frame
	pcallName := pick(w, "pcall", "pcall", "xpcall")
	w.line("local %s, %s = %s(function(...)", ok, e, pcallName)
	w.frame = &frame{repetitions: outer.repetitions, mayPrint: outer.mayPrint, leaf: outer.leaf, varargs: true, funcKind: anyScalar}
	printed := e
	w.block(1+w.IntN(3), func() {
		switch w.IntN(6) {
		case 0, 1:
			// Print only the type of the error, because our runtime error messages differ from
			// Lua's.
			printed = "type(" + e + ")"
			w.line("%s", pick(w, "local z z.a = 1", "local z = nil + 1", "local z = nil z()", `local z = #nil`, `local z = 1 < "x"`, `local z = {} .. "x"`, "state.none.a = 1", `local z = ("x").y.z`, "return nil .. 1"))
		case 2, 3:
			w.line("error(%s)", pick(w, `"bad"`, w.text(1), w.text(1)+", 1", w.text(1)+", 0", "{a = "+w.number(1)+"}", "12, 0", "true"))
		case 4:
			w.line("if %s then error(%s, 0) end", w.unparenthesizedValue(1), w.text(1))
			w.line("return %s", w.text(1))
		}
	})
	cost := w.cost
	w.frame = outer
	w.cost += cost
	if pcallName == "xpcall" {
		w.line("end, function(e) %sreturn e end)", w.sideEffect())
	} else {
		w.line("end, %s)", w.expressionList(1))
	}
	w.declare(anyScalar, ok, 0)
	if w.mayPrint && w.repetitions <= printRepetitionsMax {
		w.line("out(%s, %s)", ok, printed)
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
	w.line("  __lt = function(a, b) return %s end, __le = function(a, b) return %s end,", w.unparenthesizedValue(1), w.unparenthesizedValue(1))
	w.line("})")
	w.varargs = varargs
	w.line("%s.b = %s", t, w.unparenthesizedValue(1))
	if w.mayPrint && w.repetitions <= printRepetitionsMax {
		w.line("out(%s.b, %s.x, %s + 1, 1 - %s, -%s, %s .. 1, 2 .. %s, %s < %s, %s >= %s, %s(%s))", t, t, t, t, t, t, t, t, t, t, t, t, w.expressionList(1))
	}
}

func (w *generator) recursion() {
	f, n, x := w.freshName("f"), w.freshName(counterPrefix), w.variableName()
	w.line("local function %s(%s, ...)", f, n)
	w.line("  local %s = %s * 2", x, n)
	w.line("  if %s < 1 then return 0, ... end", n)
	w.line("  %s", pick(w, fmt.Sprintf("return %s(%s - 1, %s, ...)", f, n, x), fmt.Sprintf("return %s + %s(%s - 1, ...)", x, f, n), fmt.Sprintf("local r = %s(%s - 1) return r + %s, %s", f, n, x, n)))
	w.line("end")
	if w.mayPrint && w.repetitions <= printRepetitionsMax {
		w.line("out(%s(%s))", f, pick(w, "1", "3", "5"))
	}
}
