package lint

import (
	"regexp"
	"strings"

	"github.com/yuin/gopher-lua/ast"
)

// This file finds the objects that client code names in a string, or as a field of _G.

// watchTarget matches the start of a path or a query, and captures the object and its field or query.
var watchTarget = regexp.MustCompile(`^([A-Za-z_]\w*)(?:$|\[|\.(\w*)|:(\w+)\s*\()`)

// referInArguments records the object that a call of watch or object names in a string.
func (c *checker) referInArguments(e *ast.FuncCallExpr) {
	if c.dry || c.fn.chunk || len(e.Args) == 0 {
		return
	}
	switch name := strings.TrimPrefix(c.builtinName(e.Func), "_G."); {
	case name == "object" && len(e.Args) > 1:
		c.referInString(e.Args[1], e)
	case name == "watch":
		c.referInString(e.Args[0], e)
		if options, ok := e.Args[0].(*ast.TableExpr); ok {
			for _, f := range options.Fields {
				if k, ok := f.Key.(*ast.StringExpr); ok && (k.Value == "object" || k.Value == "path" || k.Value == "query") {
					c.referInString(f.Value, e)
				}
			}
		}
	}
}

// referInString records what a string refers to, at the position of the call that receives it.
func (c *checker) referInString(e ast.Expr, call *ast.FuncCallExpr) {
	text, whole := c.startOfString(e)
	m := watchTarget.FindStringSubmatch(text)
	if m == nil {
		return
	}
	r := reference{fn: c.fn, object: m[1], member: m[2] + m[3], watched: m[3] != "", at: rootName(call.Func), line: call.Func.Line()}
	r.nth = c.occurrence(r.at, r.line)
	if rest := text[len(m[0]):]; !whole && !r.watched && (rest == "" || rest[0] == '%') { // the last name may continue
		if m[0] == r.object {
			return
		}
		r.member = ""
	}
	c.reaching = append(c.reaching, r)
}

// startOfString returns the literal with which the string e begins, or the format that produces
// it. It also reports whether that is the whole string.
func (c *checker) startOfString(e ast.Expr) (text string, whole bool) {
	switch e := e.(type) {
	case *ast.StringExpr:
		return e.Value, true
	case *ast.StringConcatOpExpr:
		text, _ = c.startOfString(e.Lhs)
	case *ast.FuncCallExpr:
		if e.Method == "format" {
			text, _ = c.startOfString(e.Receiver)
		} else if c.builtinName(e.Func) == "string.format" && len(e.Args) > 0 {
			text, _ = c.startOfString(e.Args[0])
		}
	}
	return text, false
}

// referThroughGlobals records _G.name as a use of that name. The walk must have just passed e.
func (c *checker) referThroughGlobals(e *ast.AttrGetExpr) {
	id, isName := e.Object.(*ast.IdentExpr)
	if k, named := e.Key.(*ast.StringExpr); named && isName && id.Value == "_G" && c.find("_G") == nil && !c.dry {
		c.reaching = append(c.reaching, reference{fn: c.fn, object: k.Value, at: "_G", line: id.Line(), nth: c.occurrence("_G", id.Line())})
	}
}
