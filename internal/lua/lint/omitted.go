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
		place := luafsm.Finding{File: w.File, Line: w.Line, Col: w.Col}.String()
		return strings.Contains(w.Text, isMissing) && slices.ContainsFunc(report, func(line string) bool {
			return strings.HasPrefix(CallOf(line), place) && strings.Contains(line, nowRequires)
		})
	})
}

// omittedArguments checks that a call of the receiver's method passes the arguments that the
// method's annotations require. The walk must have just passed the method's name.
func (c *checker) omittedArguments(receiver ast.Expr, method string, line int, args []ast.Expr, passesSelf bool) {
	receiver, async := c.withoutAsync(receiver)
	p := c.placeOf(receiver)
	if !p.root || c.dry || !c.countable(args) {
		return
	}
	count := len(args)
	if async && count > 0 && literalType(args[count-1]) == "function" { // the callback
		count--
	}
	object := rootName(receiver)
	if p.object != nil {
		object = cmp.Or(p.object.prototype, p.object.name)
		last := &c.reaching[len(c.reaching)-1] // added by referToMember
		last.counted, last.args = true, count
		last.indirect = passesSelf || endsInCall(args)
	}
	if d := c.callees[callee{object: object, name: method}]; d.requiresMore(count) {
		name := object + ":" + method
		c.ignore(method, line, fmt.Sprintf("%s: argument #%d%s%s(%s)", name, count+1, isMissing, name, strings.Join(d.params(), ", ")))
	}
}

// omittedAfterSelf is omittedArguments for a call of f that passes the object explicitly, as in
// stock.take(stock) or pcall(stock.take, stock).
func (c *checker) omittedAfterSelf(f ast.Expr, args []ast.Expr) {
	field, ok := f.(*ast.AttrGetExpr)
	if !ok || len(args) == 0 {
		return
	}
	self, _ := c.withoutAsync(args[0])
	if k, named := field.Key.(*ast.StringExpr); named && c.placeOf(self).root {
		c.omittedArguments(field.Object, k.Value, k.Line(), args[1:], true)
	}
}

// requiresMore reports whether d's annotations require more than count arguments.
func (d defined) requiresMore(count int) bool {
	if d.fn == nil || count >= len(d.params()) {
		return false
	}
	params := signature.Of(command.Method{Params: d.params(), Doc: d.src.Doc(d.fn.Line())}).Params
	return count < signature.Types(nil).Required(params)
}

func endsInCall(args []ast.Expr) (is bool) {
	if len(args) > 0 {
		_, is = args[len(args)-1].(*ast.FuncCallExpr)
	}
	return is
}

// singleValued lists common built-in functions that return exactly one value.
var singleValued = []string{
	"now", "index", "random", "tostring", "tonumber", "type", "string.format", "table.concat",
	"math.abs", "math.ceil", "math.floor", "math.max", "math.min", "math.random",
}

// countable reports whether each expression yields exactly one value.
func (c *checker) countable(args []ast.Expr) bool {
	if len(args) == 0 {
		return true
	}
	switch last := args[len(args)-1].(type) {
	case *ast.FuncCallExpr:
		return last.AdjustRet || slices.Contains(singleValued, c.builtinName(last.Func))
	case *ast.Comma3Expr:
		return false
	}
	return true
}
