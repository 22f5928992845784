package sqlquery

// This file finds the ends of the parts of an expression. A term is a literal, a column, a call, a CASE or anything in
// parentheses. A factor is terms with signs, joined by the operators that bind more tightly than arithmetic.

var (
	signs = []string{"+", "-", "~"}
	// linkWords are keywords that may also be names, and that stand between two operands.
	linkWords = []string{"like", "glob", "regexp", "match", "offset", "by"}
)

func (t token) beginsFactor() bool {
	return t.is(signs...) || t.is("case", "exists", "null") || (t != token{} && t.beginsTerm())
}

func (t token) endsTerm() bool {
	return t.is(")", "null", "isnull", "notnull") || (t != token{} && t.beginsTerm() && !t.is("("))
}

// afterSigns returns the position of the first token from i on that is no sign.
func (ts tokens) afterSigns(i int) int {
	for ts.at(i).is(signs...) {
		i++
	}
	return i
}

// afterTerm returns the position that follows the term at i, or the token at i if that begins none.
func (ts tokens) afterTerm(i int) int {
	switch t := ts.at(i); {
	case t.is("case"):
		i++
		for i < len(ts) && !(ts[i].is("end") && ts[i-1].endsTerm()) { // otherwise it names a column
			i = ts.afterTerm(i)
		}
		i++
	case t.is("x") && ts.at(i+1).kind == stringToken && ts[i+1].start == t.end:
		i += 2
	case t.isName() && t.beginsFactor() && ts.at(i+1).is("("):
		i = ts.afterAggregate(i)
	default:
		i = ts.after(i)
		for ts.at(i).is(".") {
			i += 2
		}
	}
	return min(i, len(ts))
}

// afterFactor returns the position that follows the factor at i.
func (ts tokens) afterFactor(i int) int {
	for {
		i = ts.afterTerm(ts.afterSigns(i))
		if !ts.at(i).is("||", "->", "->>", "collate") {
			return i
		}
		i++
	}
}

// isCallOf reports whether a term is a call of one of the functions, whose names may be in quotes.
func (ts tokens) isCallOf(functions ...string) bool {
	name := token{kind: wordToken, text: ts.at(0).text}
	return ts.at(0).isName() && name.is(functions...) && ts.at(1).is("(")
}

// arguments returns those of a call.
func (ts tokens) arguments() []tokens {
	list := ts.inside(1)
	if list.at(0).is("distinct", "all") {
		list = list.skip(1)
	}
	return list[:list.find("order")].split(",")
}

// outcomes returns the expressions after THEN and ELSE of a CASE.
func (ts tokens) outcomes() (found []tokens) {
	start := 0
	for i := 1; i < len(ts); i = ts.afterTerm(i) {
		if start > 0 && (ts[i].is("when", "else") || i == len(ts)-1) {
			found = append(found, ts[start:i])
			start = 0
		}
		if ts[i].is("then", "else") {
			start = i + 1
		}
	}
	return found
}
