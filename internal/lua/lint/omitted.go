package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// These are parts of the two warnings about an omitted argument: the linter's, and that of a
// deploy which breaks the call.
const (
	isMissing   = " is missing; the usage is "
	nowRequires = " now requires argument #"
)

// Unreported removes from warnings those that a deploy's report already has as a broken call.
func Unreported(warnings []luafsm.Finding, report []string) []luafsm.Finding {
	return slices.DeleteFunc(warnings, func(w luafsm.Finding) bool {
		place := command.BrokenCall + luafsm.Finding{File: w.File, Line: w.Line, Col: w.Col}.String()
		return strings.Contains(w.Text, isMissing) && slices.ContainsFunc(report, func(line string) bool {
			return strings.HasPrefix(line, place) && strings.Contains(line, nowRequires)
		})
	})
}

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
		c.ignore(e.Method, e.Line(), fmt.Sprintf("%s: argument #%d%s%s(%s)", name, len(e.Args)+1, isMissing, name, strings.Join(d.params(), ", ")))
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
