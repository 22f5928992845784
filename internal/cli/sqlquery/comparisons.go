package sqlquery

// This file finds the comparisons in the text of a query.

import "slices"

// A comparison has two operands. IN, BETWEEN and CASE make one for each of their values.
type comparison struct {
	left, right operand
	operator    string // "=", "<>" or a test of order
	inSubquery  bool   // the right operand is the subquery of an IN
	using       bool   // both operands are a name in the USING of a join
}

func (c comparison) isOrdered() bool { return c.operator != "=" && c.operator != "<>" }

// An operand is an expression that has no comparison, AND or OR outside of parentheses.
type operand struct {
	text  tokens
	scope *scope
}

var (
	// openers are the tokens after which a comparison may begin.
	openers    = []string{"select", "distinct", "all", "where", "on", "having", "by", "and", "or", "not", "case", "when", "then", "else", "(", ","}
	arithmetic = []string{"+", "-", "*", "/", "%", "&", "|", "<<", ">>"}
	orderings  = []string{"<", "<=", ">", ">="}
)

// comparisonsOf returns the comparisons of a statement and of its subqueries.
func comparisonsOf(statement tokens, outer *scope) (found []comparison) {
	with := statement[:statement.find("select", "values")]
	found = (&scope{outer: outer, with: with}).comparisonsIn(with)
	for _, arm := range statement.skip(len(with)).split(compounds...) {
		if arm.at(0).is("all") {
			arm = arm.skip(1)
		}
		s := newScope(outer, with, arm)
		found = append(found, s.comparisonsIn(arm)...)
		for i, item := range s.from {
			earlier := &scope{outer: outer, with: with, from: s.from[:i]}
			joined := &scope{outer: outer, with: with, from: s.from[i : i+1]}
			for _, name := range item.using {
				found = append(found, comparison{left: operand{name, earlier}, right: operand{name, joined}, operator: "=", using: true})
			}
		}
	}
	return found
}

func (s *scope) comparisonsIn(ts tokens) (found []comparison) {
	for i := 0; i < len(ts); i++ {
		if ts.at(i-1).is(openers...) && !ts.at(i-2).is("is") {
			found = append(found, s.comparisonsAt(ts[i:])...)
		}
		if ts[i].is("case") {
			found = append(found, s.comparisonsOfCase(ts[i+1:])...)
		}
		if ts[i].is("(") && ts.at(i+1).beginsSelect() {
			subquery := ts.inside(i)
			found = append(found, comparisonsOf(subquery, s)...)
			i += len(subquery)
		}
	}
	return found
}

// comparisonsAt returns the comparisons whose left operand begins the tokens.
func (s *scope) comparisonsAt(ts tokens) []comparison {
	left, rest := ts.cutOperand()
	equality := "="
	if rest.at(0).is("not") {
		equality = "<>"
		rest = rest.skip(1)
	}
	operator := rest.at(0)
	rest = rest.skip(1)
	switch {
	case operator.is("=", "=="):
		return s.compare(left, "=", rest)
	case operator.is("<>", "!="):
		return s.compare(left, "<>", rest)
	case operator.is(orderings...):
		return s.compare(left, operator.text, rest)
	case operator.is("is"):
		return s.comparisonsOfIs(left, rest)
	case operator.is("between"):
		if _, upper := rest.cutOperand(); upper.at(0).is("and") {
			return append(s.compare(left, ">=", rest), s.compare(left, "<=", upper.skip(1))...)
		}
	case operator.is("in") && rest.at(0).is("("):
		if rest.at(1).beginsSelect() {
			found := s.compare(left, equality, rest)
			for i := range found {
				found[i].inSubquery = true
			}
			return found
		}
		return s.compare(left, equality, rest.inside(0).split(",")...)
	}
	return nil
}

// comparisonsOfIs is given the tokens after IS.
func (s *scope) comparisonsOfIs(left, rest tokens) []comparison {
	negated := rest.at(0).is("not")
	if negated {
		rest = rest.skip(1)
	}
	if rest.at(0).is("distinct") {
		negated = !negated
		rest = rest.skip(2)
	}
	switch {
	case rest.at(0).is("true", "false"): // this converts text
		return nil
	case negated:
		return s.compare(left, "<>", rest)
	}
	return s.compare(left, "=", rest)
}

// comparisonsOfCase is given the tokens after CASE.
func (s *scope) comparisonsOfCase(ts tokens) (found []comparison) {
	subject, rest := ts.cutOperand()
	if subject == nil || !rest.at(0).is("when") {
		return nil
	}
	depth := 0
	for i, t := range rest.outermost() {
		switch {
		case t.is("case"):
			depth++
		case t.is("end") && depth == 0:
			return found
		case t.is("end"):
			depth--
		case t.is("when") && depth == 0:
			found = append(found, s.compare(subject, "=", rest[i+1:])...)
		}
	}
	return found
}

// compare pairs an operand with the one at the start of each of the others.
func (s *scope) compare(left tokens, operator string, others ...tokens) (found []comparison) {
	found = make([]comparison, 0, len(others))
	for _, other := range others {
		right, rest := other.cutOperand()
		continues := rest.at(0).is(orderings...) || rest.at(0).is("=", "==", "<>", "!=", "is", "in", "like", "between", "not")
		switch {
		case left == nil || right == nil || continues:
		case len(left.rowItems()) > 1 && len(left.rowItems()) == len(right.rowItems()):
			for i, item := range left.rowItems() {
				if first, rest := item.cutOperand(); len(rest) == 0 {
					found = append(found, s.compare(first, operator, right.rowItems()[i])...)
				}
			}
		default:
			found = append(found, comparison{left: operand{left, s}, right: operand{right, s}, operator: operator})
		}
	}
	return found
}

// rowItems returns the items of a list in parentheses, such as (a, b).
func (ts tokens) rowItems() []tokens {
	if !ts.isEnclosed() || ts.isSubquery() {
		return nil
	}
	return ts.inside(0).split(",")
}

func (ts tokens) isSubquery() bool { return ts.isEnclosed() && ts.at(1).beginsSelect() }

// isCast reports whether an operand is a cast, possibly in parentheses.
func (ts tokens) isCast() bool {
	return ts.isCall("cast") || (ts.isEnclosed() && ts.inside(0).isCast())
}

// cutOperand splits the tokens after their first operand. It returns nothing if they begin with none.
func (ts tokens) cutOperand() (first, rest tokens) {
	for i := 0; ; i++ {
		for ts.at(i).is(signs...) {
			i++
		}
		if i >= len(ts) || !(ts[i].beginsTerm() || ts[i].is("case")) {
			return nil, nil
		}
		i = ts.afterTerm(i)
		if next := ts.at(i); !next.is(arithmetic...) && !next.is("||", "->", "->>", "collate") {
			return ts[:i], ts[i:]
		}
	}
}

func (t token) beginsTerm() bool {
	switch t.kind {
	case otherToken:
		return t.is("(") || t.isNumber() || continuesWord(rune(t.text[0]))
	case wordToken:
		return !t.is(keywords...) || t.is("cast", "current_date", "current_time", "current_timestamp")
	}
	return true
}

// afterCall returns the position that follows the call at i, and its FILTER.
func (ts tokens) afterCall(i int) int {
	end := ts.after(i + 1)
	if ts.at(end).is("filter") && ts.at(end+1).is("(") {
		return ts.after(end + 1)
	}
	return end
}

// isCall reports whether the tokens are a call of one of the functions.
func (ts tokens) isCall(functions ...string) bool {
	return ts.at(0).is(functions...) && ts.at(1).is("(") && ts.afterCall(0) == len(ts)
}

// isNumeric reports whether an operand is a number or NULL, whatever it reads.
func (ts tokens) isNumeric() bool {
	return ts.at(ts.afterFactor(0)).is(arithmetic...) || ts.isCall("count", "sum", "total", "avg", "median", "round", "unixepoch")
}

// functionsOfNumbers take numbers, and return a number or NULL.
var functionsOfNumbers = slices.Concat(percentiles, []string{
	"sum", "total", "avg", "median", "round",
	"var_pop", "var_samp", "stddev_pop", "stddev_samp", "skewness_pop", "skewness_samp", "kurtosis_pop", "kurtosis_samp",
	"covar_pop", "covar_samp", "corr", "regr_r2", "regr_sxx", "regr_syy", "regr_sxy", "regr_avgx", "regr_avgy", "regr_slope",
	"regr_intercept", "regr_count", "every", "some", "bit_and", "bit_or", "bit_xor",
	"abs", "sign", "floor", "ceil", "ceiling", "trunc", "mod", "sqrt", "cbrt", "pow", "power", "exp", "ln", "log", "log2", "log10",
	"sin", "cos", "tan", "cot", "asin", "acos", "atan", "atan2", "sinh", "cosh", "tanh", "asinh", "acosh", "atanh", "degrees", "radians",
})

// numericFunctions return a number or NULL, whatever they take.
var numericFunctions = slices.Concat(functionsOfNumbers, []string{"length", "octet_length", "instr", "unicode", "julianday", "json_array_length"})

// computesNumber is like isNumeric, but knows more forms. It is for operands whose values can't be looked up, such as
// abs(sum(x)). For the others, the values lead to better advice.
func (ts tokens) computesNumber() bool {
	switch {
	case ts.isNumeric(), ts.isCall(numericFunctions...):
		return true
	case ts.at(0).is("-"), ts.at(0).isNumber():
		return ts.find("||", "->", "->>") == len(ts)
	case ts.isCall("nullif"):
		return ts.inside(1).split(",")[0].computesNumber()
	case ts.isCall("min", "max"):
		return !slices.ContainsFunc(ts.inside(1).split(","), func(argument tokens) bool { return !argument.computesNumber() })
	}
	return false
}

func (t token) isNumber() bool { return t.kind == otherToken && beginsNumber(t.text) }

// unwrapped returns the part of an operand that supplies its values. That of (select max(x) from t) is x.
func (o operand) unwrapped() operand {
	switch {
	case o.text.isCall("min", "max", "mode") && len(o.text.inside(1).split(",")) == 1:
		return operand{o.text.inside(1), o.scope}.unwrapped()
	case !o.text.isEnclosed():
		return o
	}
	inner := o.text.inside(0)
	if !inner.at(0).is("select") {
		if first, rest := inner.cutOperand(); first != nil && len(rest) == 0 {
			return operand{inner, o.scope}.unwrapped()
		}
		return o
	}
	s := newScope(o.scope, nil, inner)
	if len(s.results) != 1 || len(inner.split(compounds...)) > 1 {
		return o
	}
	if result, _ := s.results[0].cutAlias(); result != nil {
		return operand{result, s}.unwrapped()
	}
	return o
}
