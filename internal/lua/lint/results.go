package lint

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Results reports the methods that return more results than they declare with @return.
// Generated clients drop the rest, except that a method without @return gives its first. It
// also reports a remark that has been read as a further result.
func Results(scripts []command.Script) []luafsm.Finding {
	return ResultsOf(scripts, func(string) bool { return true })
}

// ResultsOf is like Results, for the objects that are wanted, and for the methods whose object is
// known only once the scripts are loaded.
func ResultsOf(scripts []command.Script, wanted func(object string) bool) (out []luafsm.Finding) {
	all, _ := definitions(scripts, scriptCache{})
	c := counter{functions: map[callee]defined{}, counts: map[*ast.FunctionExpr]int{}, unknown: 1}
	upper := counter{functions: c.functions, counts: map[*ast.FunctionExpr]int{}, unknown: many}
	for _, d := range all {
		switch {
		case d.object != nil:
			c.functions[callee{object: d.object.name, name: d.name}] = d
		case !d.colon && d.loose == 0:
			c.functions[callee{src: d.src, name: d.name}] = d
		}
	}
	for _, d := range all {
		if d.loose != 0 {
			d.object, d.kind = &checked{name: d.variable}, d.loose
		}
		if d.fn == nil || d.kind != command.Replicated && d.kind != command.QueryOnly || d.loose == 0 && !wanted(d.object.name) {
			continue
		}
		doc := d.src.Doc(d.fn.Line())
		if (d.loose != 0 || d.object.has("strict")) && signature.IsPrivate(doc) {
			continue
		}
		declared := signature.Of(command.Method{Doc: doc}).Returns
		text := undeclared(c.function(d), declared)
		if hasComma := len(declared) > strings.Count(doc, "@return"); hasComma && neverReturned(upper.function(d), declared) {
			text = fmt.Sprintf("returns fewer than the %d results that it declares, because ---@return reads a type after a comma; start a remark with #", len(declared))
		}
		if text != "" {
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

// neverReturned reports whether a result after the first count is declared, and is not one like
// "string? err", which a method may well omit.
func neverReturned(count int, declared []signature.Field) bool {
	return slices.ContainsFunc(declared[min(count, len(declared)):], func(f signature.Field) bool {
		return !f.Optional || f.Type.Kind == signature.Nil
	})
}

// many is the number of results of "return ..." or "return unpack(list)".
const many = math.MaxInt32

// resultCounts lists the library functions whose later results a caller would miss. It leaves
// out string.gsub, since "return s:gsub(...)" is rarely meant to return the count.
var resultCounts = map[string]int{
	"unpack": many, "table.unpack": many, "xpcall": 2, "next": 2, "caller": 2, "math.modf": 2, "math.frexp": 2, "cron.find": 2,
}

// A callee is a method of an object, or a local function of a script.
type callee struct {
	object string
	src    *luafsm.Source
	name   string
}

// A counter finds the most results that functions return. It follows calls to methods and
// local functions, and knows the library.
type counter struct {
	functions map[callee]defined
	counts    map[*ast.FunctionExpr]int
	unknown   int // the number of results that it assumes for any other function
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
	target := d.callee(e)
	called := c.functions[target]
	switch {
	case called.fn != nil:
		if called.object == nil { // a helper's self is presumably its caller's
			called.object = d.object
		}
		return c.function(called)
	case target.name == "unpack": // also after "local unpack = table.unpack or unpack"
		return many
	case e.Func != nil:
		name, written := d.library[e]
		if !written { // the call that pcall makes
			name = target.name
		}
		return c.library(d, name, e.Args)
	}
	return c.library(d, d.library[e], append([]ast.Expr{e.Receiver}, e.Args...))
}

// callee returns what the call e in d's function seems to call.
func (d defined) callee(e *ast.FuncCallExpr) callee {
	if field, ok := e.Func.(*ast.AttrGetExpr); ok && d.owners[field.Object] != "" {
		if name, ok := field.Key.(*ast.StringExpr); ok {
			return callee{object: d.owners[field.Object], name: name.Value}
		}
	}
	if e.Func != nil {
		return callee{src: d.src, name: luacode.Path(e.Func)}
	}
	object := cmp.Or(d.owners[e.Receiver], luacode.Path(e.Receiver))
	if object == "self" && d.object != nil {
		object = d.object.name
	}
	return callee{object: object, name: e.Method}
}

// library counts the results of a call to the built-in function with this name, if there is one.
func (c *counter) library(d defined, name string, args []ast.Expr) int {
	switch {
	case name == "string.match" && len(args) > 1:
		return max(captures(args[1]), 1)
	case name == "string.find" && (len(args) == 2 || len(args) == 3):
		return 2 + captures(args[1])
	case name == "string.find": // the fourth argument turns patterns off
		return 2
	case (name == "string.byte" || name == "utf8.codepoint") && len(args) > 2:
		return many
	case name == "assert" && len(args) == 1: // a message is not meant as a result
		return c.values(d, args)
	case name == "select" && len(args) > 1:
		return selected(args[0], c.values(d, args[1:]))
	case name == "pcall" && len(args) > 0:
		if results := c.call(d, &ast.FuncCallExpr{Func: args[0], Args: args[1:]}); results != many {
			return 1 + max(results, 1)
		}
		return many
	}
	return cmp.Or(resultCounts[name], c.unknown)
}

// selected counts the results of select, given its first argument and the number of the others.
func selected(first ast.Expr, values int) int {
	switch first := first.(type) {
	case *ast.NumberExpr:
		if values == many {
			return many
		}
		n, _ := strconv.Atoi(first.Value) // 0 for an unusual spelling
		return max(values-max(n, 1)+1, 1)
	case *ast.UnaryMinusOpExpr:
		if last, ok := first.Expr.(*ast.NumberExpr); ok {
			n, _ := strconv.Atoi(last.Value)
			return min(n, values)
		}
	case *ast.StringExpr: // "#"
		return 1
	}
	return values
}

// patternLiterals matches the parts of a Lua pattern in which a parenthesis starts no capture.
var patternLiterals = regexp.MustCompile(`(?s)%b..|%f|%.|\[\^?\]?(?:%.|[^\]])*\]`)

// captures counts the captures of a literal pattern. It returns 0 for any other expression.
func captures(pattern ast.Expr) int {
	if literal, ok := pattern.(*ast.StringExpr); ok {
		return strings.Count(patternLiterals.ReplaceAllString(literal.Value, ""), "(")
	}
	return 0
}
