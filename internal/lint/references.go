package lint

import (
	"cmp"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// This file records what a script uses of other scripts.

// A reference is a use of a global name, of an object's member, or of a module's field.
type reference struct {
	fn     *checkedFunc
	object string // for a module, its script
	member string // empty for the name itself; for a module's nested field, a path with dots
	line   int
	nth    int // which occurrence of the last name on the line

	call      *ast.FuncCallExpr // set if the member is called with a colon
	applied   bool              // the name itself is called
	prototype bool              // the object is named as the prototype of a new instance
}

func (r reference) path() []string { return strings.Split(r.member, ".") }

// lastName returns the identifier that gives r's position.
func (r reference) lastName() string {
	if r.prototype {
		return "object"
	}
	return cmp.Or(r.member[strings.LastIndexByte(r.member, '.')+1:], r.object)
}

// place returns d at the position of r.
func (r reference) place(d diag.Diagnostic, src *luafsm.Source) diag.Diagnostic {
	return d.At(src.Name, r.line, src.Column(r.lastName(), r.line, r.nth))
}

// refer adds r to a list, in the second pass.
func (c *checker) refer(list *[]reference, r reference) {
	if !c.dry {
		r.fn, r.nth = c.fn, c.occurrence(r.lastName(), r.line)
		*list = append(*list, r)
	}
}

// referToMember records a use of receiver.member, if the receiver is an object. call may be nil.
func (c *checker) referToMember(receiver ast.Expr, member string, line int, call *ast.FuncCallExpr) {
	if p := c.placeOf(receiver); p.root && p.object != nil {
		c.refer(&c.reaching, reference{object: p.object.name, member: member, line: line, call: call})
	}
}

// referToPrototype records the prototype in a call such as object(name, "counter").
func (c *checker) referToPrototype(e *ast.FuncCallExpr) {
	if f, ok := e.Func.(*ast.IdentExpr); ok && f.Value == "object" && c.find(f.Value) == nil && len(e.Args) == 2 {
		if prototype, ok := e.Args[1].(*ast.StringExpr); ok {
			c.refer(&c.reaching, reference{object: prototype.Value, line: f.Line(), prototype: true})
		}
	}
}

// noteTest records that e is used as a condition. If it is a field or a global, the script is
// prepared for that to be nil.
func (c *checker) noteTest(e ast.Expr) {
	c.probed[c.globalPath(e)] = true
	switch e := e.(type) {
	case *ast.AttrGetExpr:
		c.markTested(fieldName(e))
	case *ast.IdentExpr:
		if l := c.find(e.Value); l != nil {
			c.markTested(l.field)
			c.probed[l.global] = true
		}
	case *ast.LogicalOpExpr:
		c.noteTest(e.Rhs)
	}
}

// noteComparison is like noteTest, for an operand that is compared with nil, or whose type is compared.
func (c *checker) noteComparison(operand, other ast.Expr) {
	if call, ok := operand.(*ast.FuncCallExpr); ok && luacode.Path(call.Func) == "type" && len(call.Args) == 1 {
		c.noteTest(call.Args[0])
	} else if literalType(other) == "nil" {
		c.noteTest(operand)
	}
}

func (c *checker) markTested(field string) {
	if field != "" {
		c.tested[field] = true
	}
}

// globalPath returns "a" for the global a, and "a.b" for its field b. For any other expression, it
// returns "".
func (c *checker) globalPath(e ast.Expr) string {
	suffix := ""
	if field := fieldName(e); field != "" {
		e, suffix = e.(*ast.AttrGetExpr).Object, "."+field
	}
	if id, ok := e.(*ast.IdentExpr); ok && c.find(id.Value) == nil {
		return id.Value + suffix
	}
	return ""
}

// fieldName returns "b" for the expression a.b, and "" for any other kind.
func fieldName(e ast.Expr) string {
	if a, ok := e.(*ast.AttrGetExpr); ok {
		if k, ok := a.Key.(*ast.StringExpr); ok {
			return k.Value
		}
	}
	return ""
}

// countArguments returns how many arguments a call passes at least, without those at the end that
// may be nil. exact is true if that is all of them.
func countArguments(call *ast.FuncCallExpr) (n int, exact bool) {
	for n = len(call.Args); n > 0; n-- {
		switch call.Args[n-1].(type) {
		case *ast.FuncCallExpr, *ast.Comma3Expr, *ast.NilExpr:
		default:
			return n, n == len(call.Args)
		}
	}
	return 0, len(call.Args) == 0
}

// Globals returns the sorted global names that a script uses, which include the objects of other scripts.
func Globals(s command.Script) (names []string) {
	if src, f := luafsm.Parse(s); f == nil {
		for _, r := range checkAmong(src, nil).reaching {
			names = append(names, r.object)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// DropRisks returns a diagnostic for each script that would still use an object after it is dropped.
func DropRisks(scripts []command.Script, object string) []diag.Diagnostic {
	var all diag.Collector
	for _, s := range scripts {
		if !strings.Contains(s.Source, object) {
			continue
		}
		src, f := luafsm.Parse(s)
		if f != nil {
			continue
		}
		c := checkAmong(src, nil)
		i := slices.IndexFunc(c.reaching, func(r reference) bool { return r.object == object })
		if i >= 0 && c.objects[object] == nil {
			all.Honour(s.Name, s.Source)
			all.Add(c.reaching[i].place(diag.New(diag.ObjectInUse, "this code uses %s, and fails once that is dropped", object), src))
		}
	}
	return all.List()
}
