package lint

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// defined is a method, a local function, or a function that is defined with a colon.
type defined struct {
	src      *luafsm.Source
	object   *checked           // nil unless it is a method
	kind     command.MethodKind // Local for init and migrate, too
	name     string
	variable string // the one that it is defined on
	colon    bool
	value    ast.Expr
	fn       *ast.FunctionExpr // nil if the value is computed
}

// define records a definition, in the first pass. It is a method if the table that receives it
// belongs to an object's definition. The table is nil for a local function.
func (c *checker) define(table ast.Expr, name string, value ast.Expr, colon bool) {
	if !c.dry || value == nil {
		return
	}
	d := defined{src: c.src, name: name, variable: rootName(table), colon: colon, value: value}
	d.object, d.kind = c.methodTable(table)
	d.fn, _ = value.(*ast.FunctionExpr)
	if id, ok := value.(*ast.IdentExpr); ok { // X.replicated.m = f
		if l := c.find(id.Value); l != nil && !c.assigned[l.n] {
			d.fn = l.function
		}
	}
	c.defined = append(c.defined, d)
}

// runsAs returns d's kind, but tells init and migrate from local methods.
func (d defined) runsAs() command.MethodKind {
	switch {
	case !d.special():
		return d.kind
	case d.name == "init":
		return kindInit
	}
	return kindMigrate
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
func definitions(scripts []command.Script, cache scriptCache) (all []defined, parsed []command.Script) {
	w := newWorld(anyObject)
	for _, s := range scripts {
		if src := cache.source(s); src != nil {
			c := newChecker(src, w)
			c.collect()
			for _, o := range w.objects {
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

// strict reports whether the object may be strict.
func (o *checked) strict() bool {
	_, optsOut := o.options["strict"].(*ast.FalseExpr)
	return !optsOut
}
