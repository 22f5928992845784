package lint

import (
	"fmt"
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// defined is a method, a local function, or a function that is defined with a colon.
type defined struct {
	src     *luafsm.Source
	object  *checked           // nil unless it is a method
	kind    command.MethodKind // Local for init and migrate, too
	name    string
	colon   bool
	value   ast.Expr
	fn      *ast.FunctionExpr            // nil if the value is computed
	library map[*ast.FuncCallExpr]string // of its script; see checker.library
}

// define records a definition, in the first pass.
func (c *checker) define(o *checked, kind command.MethodKind, name string, value ast.Expr, colon bool) {
	if !c.dry || value == nil {
		return
	}
	d := defined{src: c.src, object: o, kind: kind, name: name, colon: colon, value: value, library: c.library}
	d.fn, _ = value.(*ast.FunctionExpr)
	if id, ok := value.(*ast.IdentExpr); ok && c.find(id.Value) != nil { // X.replicated.m = f
		for _, helper := range c.defined {
			if helper.object == nil && !helper.colon && helper.name == id.Value {
				d.fn = helper.fn
			}
		}
	}
	c.defined = append(c.defined, d)
}

// shorthand returns the object and method kind that R denotes after "local R = X.replicated".
func (c *checker) shorthand(e ast.Expr) (*checked, command.MethodKind) {
	if id, ok := e.(*ast.IdentExpr); ok {
		if l := c.find(id.Value); l != nil && l.kind != 0 {
			return l.methodsOf, l.kind
		}
	}
	return nil, 0
}

// definitions returns what the scripts define. It skips those that fail to parse, which
// Check reports.
func definitions(scripts []command.Script) (all []defined, parsed []command.Script) {
	objects := map[string]*checked{}
	for _, s := range scripts {
		if src, f := luafsm.Parse(s); f == nil {
			c := &checker{src: src, objects: objects, fields: map[string]bool{}, known: func(string) bool { return true }, assigned: map[int]bool{}}
			c.collect()
			for _, o := range objects {
				if o.script == s.Name && !o.complete() { // stands for the methods that can't be tracked
					c.defined = append(c.defined, defined{src: src, object: o, kind: command.Replicated})
				}
			}
			all, parsed = append(all, c.defined...), append(parsed, s)
		}
	}
	return all, parsed
}

// special reports whether d is an object's init or migrate method.
func (d defined) special() bool {
	return d.kind == command.Local && (d.name == "init" || d.name == "migrate")
}

// params returns the parameters of d's function, without the one that receives the object.
func (d defined) params() []string {
	params := slices.Clone(d.fn.ParList.Names)
	if !d.colon && len(params) > 0 {
		params = params[1:]
	}
	if d.fn.ParList.HasVargs {
		params = append(params, "...")
	}
	return params
}

// finding returns a finding at d's name.
func (d defined) finding(format string, args ...any) luafsm.Finding {
	line := d.value.Line()
	return luafsm.Finding{File: d.src.Name, Line: line, Col: d.src.Column(d.name, line, 0), Text: fmt.Sprintf(format, args...)}
}

// has reports whether an option of object() may be true.
func (o *checked) has(option string) bool {
	switch o.options[option].(type) {
	case nil, *ast.FalseExpr, *ast.NilExpr:
		return false
	}
	return true
}
