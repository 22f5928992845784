package lint

import (
	"fmt"
	"math"
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Results reports the methods that return more results than they declare with @return.
// Generated clients drop the rest, except that a method without @return gives its first.
func Results(scripts []command.Script) []luafsm.Finding {
	return ResultsOf(scripts, func(string) bool { return true })
}

// ResultsOf is like Results, for the objects that are wanted.
func ResultsOf(scripts []command.Script, wanted func(object string) bool) (out []luafsm.Finding) {
	all, _ := definitions(scripts)
	c := counter{functions: map[callee]defined{}, counts: map[*ast.FunctionExpr]int{}}
	for _, d := range all {
		switch {
		case d.object != nil:
			c.functions[callee{object: d.object.name, name: d.name}] = d
		case !d.colon:
			c.functions[callee{src: d.src, name: d.name}] = d
		}
	}
	for _, d := range all {
		if d.fn == nil || d.kind != command.Replicated && d.kind != command.QueryOnly || !wanted(d.object.name) {
			continue
		}
		doc := d.src.Doc(d.fn.Line())
		if d.object.has("strict") && signature.IsPrivate(doc) {
			continue
		}
		if text := undeclared(c.function(d), signature.Of(command.Method{Doc: doc}).Returns); text != "" {
			out = append(out, d.finding("%s:%s %s", d.object.name, d.name, text))
		}
	}
	return out
}

// undeclared compares a number of results with their declaration, and describes any excess.
func undeclared(count int, declared []signature.Field) string {
	switch {
	case slices.ContainsFunc(declared, func(f signature.Field) bool { return f.Name == "..." }):
		return ""
	case count > 0 && len(declared) == 1 && declared[0].Type.Kind == signature.Nil:
		return "returns a result but declares ---@return nil, so generated clients don't expect one"
	case count <= max(len(declared), 1), count == many && len(declared) > 1:
		return ""
	case count == many:
		return "returns any number of results, of which generated clients keep the first; write ---@return any ..."
	}
	return fmt.Sprintf("returns %d results but declares %d, so generated clients may drop the rest; write a ---@return line for each", count, len(declared))
}

// many is the number of results of "return ..." or "return unpack(list)".
const many = math.MaxInt32

// resultCounts lists the library functions whose later results a caller would miss.
var resultCounts = map[string]int{"unpack": many, "table.unpack": many, "pcall": 2, "xpcall": 2, "next": 2}

// A callee is a method of an object, or a local function of a script.
type callee struct {
	object string
	src    *luafsm.Source
	name   string
}

// A counter finds the most results that functions return. It follows calls to methods and
// local functions, and assumes that any other function returns one result.
type counter struct {
	functions map[callee]defined
	counts    map[*ast.FunctionExpr]int
}

func (c *counter) function(d defined) int {
	if _, known := c.counts[d.fn]; !known {
		c.counts[d.fn] = 0 // for recursive calls
		c.counts[d.fn] = c.block(d, d.fn.Stmts)
	}
	return c.counts[d.fn]
}

func (c *counter) block(d defined, list []ast.Stmt) (most int) {
	for _, s := range list {
		var inner []ast.Stmt
		switch s := s.(type) {
		case *ast.ReturnStmt:
			most = max(most, c.values(d, s.Exprs))
		case *ast.IfStmt:
			inner = slices.Concat(s.Then, s.Else)
		case *ast.DoBlockStmt:
			inner = s.Stmts
		case *ast.WhileStmt:
			inner = s.Stmts
		case *ast.RepeatStmt:
			inner = s.Stmts
		case *ast.NumberForStmt:
			inner = s.Stmts
		case *ast.GenericForStmt:
			inner = s.Stmts
		}
		most = max(most, c.block(d, inner))
	}
	return most
}

// values counts the values of a list of expressions, without any nils at its end.
func (c *counter) values(d defined, list []ast.Expr) int {
	if len(list) == 0 {
		return 0
	}
	last := 1
	switch e := list[len(list)-1].(type) {
	case *ast.NilExpr:
		for len(list) > 0 && isNil(list[len(list)-1]) {
			list = list[:len(list)-1]
		}
		return len(list)
	case *ast.Comma3Expr:
		if !e.AdjustRet {
			return many
		}
	case *ast.FuncCallExpr:
		if !e.AdjustRet {
			last = c.call(d, e)
		}
	}
	if last == many {
		return many
	}
	return len(list) - 1 + last
}

func isNil(e ast.Expr) bool {
	_, ok := e.(*ast.NilExpr)
	return ok
}

func (c *counter) call(d defined, e *ast.FuncCallExpr) int {
	var target callee
	if e.Func != nil {
		target = callee{src: d.src, name: luacode.Path(e.Func)}
	} else if target = (callee{object: luacode.Path(e.Receiver), name: e.Method}); target.object == "self" && d.object != nil {
		target.object = d.object.name
	}
	called := c.functions[target]
	switch {
	case called.fn != nil:
		if called.object == nil { // a helper's self is presumably its caller's
			called.object = d.object
		}
		return c.function(called)
	case e.Func != nil:
		return max(resultCounts[target.name], 1)
	}
	return 1
}
