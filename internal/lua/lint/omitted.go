package lint

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// omittedArguments checks that self:m(...) or object:m(...) passes the arguments that the
// method's annotations require.
func (c *checker) omittedArguments(e *ast.FuncCallExpr) {
	p := c.placeOf(e.Receiver)
	if !p.root || c.dry || !countable(e.Args) {
		return
	}
	object := rootName(e.Receiver)
	if p.object != nil {
		object = cmp.Or(p.object.prototype, p.object.name)
		last := &c.reaching[len(c.reaching)-1] // added by referToMember
		last.counted, last.args = true, len(e.Args)
	}
	d := c.callees[callee{object: object, name: e.Method}]
	if d.fn == nil || len(e.Args) >= len(d.params()) {
		return
	}
	params := signature.Of(command.Method{Params: d.params(), Doc: d.src.Doc(d.fn.Line())}).Params
	if len(e.Args) < signature.Types(nil).Required(params) {
		name := object + ":" + e.Method
		c.ignore(e.Method, e.Line(), fmt.Sprintf("%s: argument #%d is missing; the usage is %s(%s)", name, len(e.Args)+1, name, strings.Join(d.params(), ", ")))
	}
}

// countable reports whether each expression yields exactly one value.
func countable(args []ast.Expr) bool {
	if len(args) == 0 {
		return true
	}
	switch args[len(args)-1].(type) {
	case *ast.FuncCallExpr, *ast.Comma3Expr:
		return false
	}
	return true
}
