package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// This file warns of annotations that are on the function behind a strict object's method, where
// they are not enforced, instead of on the method.

// A forward is the call with which a strict object's method begins.
type forward struct {
	method *checkedFunc
	call   *ast.FuncCallExpr
	target moduleField // the zero value unless it calls a module's function
}

// noteForward records e if it is such a call. A later one may follow the method's own checks.
func (c *checker) noteForward(e *ast.FuncCallExpr) {
	m := c.fn
	if c.dry || m.method != command.Replicated && m.method != command.QueryOnly || !m.object.has("strict") {
		return
	}
	var first []ast.Expr
	switch s := m.syntax.Stmts[0].(type) {
	case *ast.FuncCallStmt:
		first = []ast.Expr{s.Expr}
	case *ast.ReturnStmt:
		first = s.Exprs
	}
	if len(first) == 1 && first[0] == e {
		c.forwards = append(c.forwards, forward{m, e, c.moduleFieldOf(e.Func)})
	}
}

// forwardedAnnotations reports the annotations that the methods lack but their targets have.
func forwardedAnnotations(scripts []command.Script, cache scriptCache) (out []luafsm.Finding) {
	var all []*checker
	exports, sources := map[moduleField]*checkedFunc{}, map[string]*luafsm.Source{}
	for _, s := range scripts {
		if c := cache.walked(s); c != nil {
			all = append(all, c)
			sources[s.Name] = c.src
			c.addExports(exports)
		}
	}
	for _, c := range all {
		for _, f := range c.forwards {
			target, src := c.bodies[f.call.Func], c.src
			if target == nil {
				target, src = exports[f.target], sources[f.target.script]
			}
			if target == nil || target.syntax == nil {
				continue
			}
			line := f.method.syntax.Line()
			if text := f.unenforced(c.src.Doc(line), target.syntax, src); text != "" {
				out = append(out, luafsm.Finding{File: c.src.Name, Line: line, Col: c.src.Column(f.method.name, line, 0), Text: text})
			}
		}
	}
	return limited(out, findingsMax)
}

// unenforced returns the warning about f, if any, given its method's comment, and its target, which is
// defined in src.
func (f forward) unenforced(doc string, target *ast.FunctionExpr, src *luafsm.Source) string {
	targetDoc := src.Doc(target.Line())
	if targetDoc == "" || signature.IsPrivate(doc) {
		return ""
	}
	advice := fmt.Sprintf("at %s:%d is not enforced; write it above the method", src.Name, target.Line())
	// A private helper with another name is probably just private to its module.
	if signature.IsPrivate(targetDoc) && strings.HasSuffix("."+luacode.Path(f.call.Func), "."+f.method.name) {
		return f.method.title() + " is public: the @private " + advice
	}
	if strings.Contains(doc, "@param") || strings.Contains(doc, "@vararg") {
		return ""
	}
	declared := signature.Of(command.Method{Params: target.ParList.Names, Doc: targetDoc})
	for i, arg := range f.call.Args {
		if name := f.parameter(arg); name != "" && declared.Param(i).Type.Kind != signature.Any {
			return fmt.Sprintf("%s passes '%s' unchecked: the @param %s", f.method.title(), name, advice)
		}
	}
	return ""
}

// parameter returns the name of arg if it is a parameter of the method, and otherwise "".
func (f forward) parameter(arg ast.Expr) string {
	switch arg := arg.(type) {
	case *ast.Comma3Expr:
		return "..."
	case *ast.IdentExpr:
		if slices.ContainsFunc(f.method.params, func(p *local) bool { return p.name == arg.Value }) {
			return arg.Value
		}
	}
	return ""
}
