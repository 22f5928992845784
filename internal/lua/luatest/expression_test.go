package luatest

import (
	"fmt"
	"strings"
)

// expression returns a random Lua expression whose value has the type k. The parameter depth limits
// how deeply the expression is nested.
func (w *generator) expression(k kind, depth int) string {
	switch k {
	case number:
		return w.number(depth)
	case text:
		return w.text(depth)
	}
	return w.anyValue(depth)
}

func (w *generator) number(depth int) string {
	if v := w.randomVariable(number); v != "" && ((depth <= 0 && !w.chance(4)) || w.chance(4)) {
		return v
	}
	if depth <= 0 {
		return pick(w, "0", "1", "2", "3", "7", "10", "0.5", "2.25", "0x1f", "1e2")
	}
	n := func() string { return w.number(depth - 1) }
	switch w.IntN(20) {
	case 0, 1, 2:
		return fmt.Sprintf("(%s %s %s)", n(), pick(w, "+", "-"), n())
	case 3:
		return fmt.Sprintf("(%s * %s + 0)", n(), n()) // adding 0 turns a product of -0 into 0
	case 4:
		return fmt.Sprintf("(%s %s %s)", n(), pick(w, "*", "/", "%"), pick(w, "2", "3", "8", "10"))
	case 5:
		return fmt.Sprintf("(%s - %s)", n(), w.negativeOperand())
	case 6:
		return fmt.Sprintf("(%s - %s)", w.negativeOperand(), pick(w, "1", "0.5"))
	case 7:
		return fmt.Sprintf("#%s", pick(w, "("+w.text(depth-1)+")", w.list(depth-1)))
	case 8, 9:
		return w.callExpression(function, depth)
	case 10:
		return fmt.Sprintf("(%s and %s or %s)", w.anyValue(depth-1), n(), n())
	case 11:
		return fmt.Sprintf("(%s or %s)", w.tableRead(depth-1), n())
	case 12:
		return fmt.Sprintf("(tonumber(%s) or %s)", pick(w, w.text(depth-1), `"0x10"`, `" 12 "`, `"1e1"`, `"1x"`), n())
	case 13:
		return fmt.Sprintf("math.%s(%s, (%s))", pick(w, "max", "min"), n(), n())
	case 14:
		return fmt.Sprintf("(math.floor(%s) %% %s)", n(), pick(w, "5", "7", "-4"))
	case 15:
		return fmt.Sprintf(`select("#", %s)`, w.expressionList(depth-1))
	case 16:
		if w.varargs {
			return pick(w, `select("#", ...)`, `(tonumber((...)) or 1)`, `#{n = ..., "x"}`, `select("#", ..., 1)`, `select("#", (...))`)
		}
		return fmt.Sprintf("(%s ^ 2)", pick(w, "2", "3", "0.5"))
	case 17:
		return fmt.Sprintf("(function(p, ...) %sreturn %s end)(%s)", w.sideEffect(), pick(w, "p", "p + 1", `p - select("#", ...)`), w.argumentList(depth-1))
	case 18:
		return fmt.Sprintf("(select(2, %s))", w.callExpression(method, depth))
	}
	return fmt.Sprintf("(%s:find(%s, 1, true) or 0)", w.paren(depth-1), pick(w, `"a"`, `"o"`, `"1"`))
}

// negativeOperand returns a Lua expression that is either a negated variable or the constant -2. A
// negated variable may be -0, which programs must avoid, so the caller must use the expression in a
// subtraction. The expression is never a negated constant 0, because Lua 5.1 could then turn every
// constant 0 in the enclosing Lua function into -0.
func (w *generator) negativeOperand() string {
	if v := w.randomVariable(number); v != "" {
		return "-" + v
	}
	return "-2"
}

// sideEffect returns either "" or a statement that changes a numeric variable. Callers put it in the
// body of a generated function, so that calling the function has a side effect.
func (w *generator) sideEffect() string {
	if w.chance(2) {
		return ""
	}
	if v := w.assignableVariable(number); v != "" {
		return fmt.Sprintf("%s = %s %s ", v, v, pick(w, "+ 1", "- 2", "% 7"))
	}
	return ""
}

func (w *generator) paren(depth int) string { return "(" + w.text(depth) + ")" }

func (w *generator) text(depth int) string {
	if v := w.randomVariable(text); v != "" && ((depth <= 0 && !w.chance(4)) || w.chance(4)) {
		return v
	}
	if depth <= 0 {
		return pick(w, `"a"`, `"abc"`, `""`, `"12"`, `"hello"`, `'it'`, `[[long]]`, `"x\t\65"`)
	}
	s := func() string { return w.text(depth - 1) }
	switch w.IntN(16) {
	case 0, 1, 2:
		return fmt.Sprintf("(%s .. %s)", s(), pick(w, s(), w.number(depth-1)))
	case 3:
		return fmt.Sprintf("(%s .. %s .. %s)", w.number(depth-1), s(), s())
	case 4:
		return fmt.Sprintf("tostring(%s)", pick(w, w.number(depth-1), w.condition(depth-1)))
	case 5, 6:
		return fmt.Sprintf("(%s and %s or %s)", w.anyValue(depth-1), s(), s())
	case 7:
		return fmt.Sprintf("%s:sub(%s, %s)", w.paren(depth-1), pick(w, "1", "2", "-3"), pick(w, "-1", "3", "-2"))
	case 8:
		return fmt.Sprintf("%s:%s", w.paren(depth-1), pick(w, "upper()", "lower()", "reverse()", "rep(2)", "rep(0)"))
	case 9:
		return fmt.Sprintf("string.format(%q, %s, %s)", pick(w, "%5.2f|%s", "%g%-4s", "%x:%5s", "%d %s", "%03d%.2s"), "math.abs(math.floor("+w.number(depth-1)+"))", s())
	case 10:
		return fmt.Sprintf("table.concat({%s, %s}, %s)", w.number(depth-1), s(), pick(w, `","`, `""`))
	case 11:
		return fmt.Sprintf("type(%s)", w.anyValue(depth-1))
	case 12:
		return fmt.Sprintf("(%s:gsub(%s, function(c) %sreturn %s end))", w.paren(depth-1), pick(w, `"%a"`, `"[a-c]"`, `"%d+"`), w.sideEffect(), pick(w, `c .. c`, `nil`, `"<" .. c .. ">"`, `c:upper()`))
	case 13:
		return fmt.Sprintf("tostring(%s):sub(1, 5)", w.anyValue(depth-1))
	}
	return "(" + w.callExpression(method, depth) + ")"
}

// anyValue returns a Lua expression that may evaluate to nil, a boolean, a number or a string.
// Comparisons and logical operators may appear in any position within the expression.
func (w *generator) anyValue(depth int) string {
	if v := w.randomVariable(anyScalar); v != "" && ((depth <= 0 && !w.chance(3)) || w.chance(5)) {
		return v
	}
	if depth <= 0 {
		return pick(w, "nil", "true", "false", "1", `"x"`, w.number(0), "self.owner", "state.map.c", "state.map.a")
	}
	x := func() string { return w.anyValue(depth - 1) }
	switch w.IntN(14) {
	case 0, 1, 2:
		return fmt.Sprintf("(%s and %s)", w.condition(depth-1), x())
	case 3, 4:
		return fmt.Sprintf("(%s or %s)", w.condition(depth-1), x())
	case 5:
		return fmt.Sprintf("(%s %s %s)", x(), pick(w, "and", "or"), x())
	case 6:
		return fmt.Sprintf("not %s", x())
	case 7, 8:
		return "(" + w.condition(depth-1) + ")"
	case 9:
		return w.tableRead(depth - 1)
	case 10:
		return fmt.Sprintf("(select(2, %s))", w.callExpression(function, depth))
	case 11:
		if w.varargs {
			return pick(w, "(...)", "(select(2, ...))", `(select("#", ...) > 1 and ...)`, "({...})[2]")
		}
		return x()
	case 12:
		return w.number(depth - 1)
	}
	return w.paren(depth-1) + ":sub(1, 4)"
}

// unparenthesizedValue returns a random Lua expression as w.anyValue does, but strips the outermost
// parentheses.
func (w *generator) unparenthesizedValue(depth int) string {
	e := w.anyValue(depth)
	if strings.HasPrefix(e, "(") && strings.HasSuffix(e, ")") && isParenthesized(e) {
		return e[1 : len(e)-1]
	}
	return e
}

// isParenthesized reports whether a single pair of parentheses encloses the whole expression e, as
// in "(a + b)" but not in "(a) + (b)".
func isParenthesized(e string) bool {
	depth := 0
	for i, c := range e[:len(e)-1] {
		switch c {
		case '(':
			depth++
		case ')':
			depth--
		case '"', '\'':
			return false // a string literal could contain unbalanced parentheses
		}
		if depth == 0 && i > 0 {
			return false
		}
	}
	return !strings.HasPrefix(e, "(...)")
}

func (w *generator) condition(depth int) string {
	switch w.IntN(8) {
	case 0, 1, 2:
		return fmt.Sprintf("%s %s %s", w.number(depth), pick(w, "<", "<=", ">", ">=", "==", "~="), w.number(depth))
	case 3:
		return fmt.Sprintf("%s %s %s", w.text(depth), pick(w, "<", "<=", ">", "==", "~="), w.text(depth))
	case 4, 5:
		return fmt.Sprintf("%s %s %s", w.anyValue(depth-1), pick(w, "==", "~="), w.anyValue(depth-1))
	case 6:
		return fmt.Sprintf("(%s) == (%s)", w.condition(max(depth-1, 0)), w.condition(max(depth-1, 0)))
	}
	return fmt.Sprintf("not (%s)", w.condition(max(depth-1, 0)))
}

// tableRead returns a Lua expression that reads a field or a list item from a table. The field or
// item may not exist, so the value may be nil.
func (w *generator) tableRead(depth int) string {
	if v := w.randomVariable(list); v != "" && w.chance(2) {
		return fmt.Sprintf("%s[%s]", v, w.index(v, depth))
	}
	if v := w.randomVariable(record); v != "" && w.chance(2) {
		return fmt.Sprintf("tonumber(%s%s)", v, pick(w, ".a", ".b", `["c"]`, `[(`+w.condition(depth)+`) and "a" or "b"]`))
	}
	return fmt.Sprintf("(%s)[%s]", w.list(depth), w.number(depth))
}

// index returns a numeric Lua expression that is usually a valid index into the list variable v.
func (w *generator) index(v string, depth int) string {
	return pick(w, "1", "2", "#"+v, "1.0", w.number(depth), fmt.Sprintf("(%s and 1 or 2)", w.condition(max(depth-1, 0))))
}

func (w *generator) list(depth int) string {
	if v := w.randomVariable(list); v != "" && w.chance(2) {
		return v
	}
	d := max(depth-1, 0)
	switch w.IntN(6) {
	case 0:
		return fmt.Sprintf("{(%s)}", w.number(d))
	case 1:
		return fmt.Sprintf("{%s, a = %s, (%s)}", w.number(d), w.anyValue(d), w.number(d))
	case 2:
		return fmt.Sprintf("{%s, (%s)}", w.number(d), w.callExpression(function, depth))
	case 3:
		return fmt.Sprintf("{%s and %s or %s, (%s)}", w.condition(d), w.number(d), w.number(d), w.number(d))
	case 4:
		return fmt.Sprintf("{[1] = %s, [2] = %s}", w.number(d), w.number(d))
	}
	return fmt.Sprintf("{%s, %s:byte(1, 3)}", w.number(d), w.paren(d))
}

// callExpression returns a Lua expression that calls a method if k is the constant method, and a
// function otherwise. If the program has defined nothing suitable to call, the expression calls the
// standard library.
func (w *generator) callExpression(k kind, depth int) string {
	d := max(depth-1, 0)
	if k == method {
		if v := w.randomVariable(method); v != "" {
			return fmt.Sprintf("%s(%s, %s)", v, w.number(d), w.text(d))
		}
		return fmt.Sprintf("%s:gsub(%s, %s)", w.paren(d), pick(w, `"a"`, `"."`, `"%w"`), pick(w, `"-"`, `"%0%0"`))
	}
	if v := w.randomVariable(functionList); v != "" && w.chance(3) {
		return fmt.Sprintf("%s[%s](%s)", v, pick(w, "1", "#"+v), w.argumentList(d))
	}
	if v := w.randomVariable(function); v != "" {
		return fmt.Sprintf("%s(%s)", v, w.argumentList(d))
	}
	return fmt.Sprintf("math.max(%s, (%s))", w.number(d), w.number(d))
}

// argumentList returns a Lua argument list whose first argument is a number, as every generated
// function expects.
func (w *generator) argumentList(depth int) string {
	args := w.number(depth)
	if w.chance(2) {
		args += ", " + w.expressionList(depth)
	}
	return args
}

// expressionList returns comma-separated Lua expressions. The last one may yield multiple values,
// as a function call can.
func (w *generator) expressionList(depth int) string {
	var out []string
	for range w.IntN(3) {
		out = append(out, w.unparenthesizedValue(depth))
	}
	last := w.callExpression(pick(w, function, method), depth)
	if w.varargs && w.chance(3) {
		last = "..."
	} else if w.chance(3) {
		last = w.unparenthesizedValue(depth)
	}
	return strings.Join(append(out, last), ", ")
}
