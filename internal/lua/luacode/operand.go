package luacode

import (
	"fmt"
	"reflect"
	"sort"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// An operand records the name and position of an instruction's operand, for error messages.
type operand struct {
	pc           int32
	line, column int32
	n            int16 // the operand's number, or Called
	use          Use
	what         string // such as "field 'x'"; may be empty
}

func newOperand(pc, n int, kind, name string, at ast.Position) operand {
	o := operand{pc: int32(pc), n: int16(n), line: int32(at.Line), column: int32(at.Column)}
	if kind != "" {
		o.what = kind + " " + name
	}
	return o
}

// Called is the operand number of a call's callee. Other operands are numbered from 1.
const Called = 0

// Operand describes operand n of the innermost Lua function's current instruction, for
// error messages. The first result has the form "script:line:column: ", and the second has
// the form " (field 'x')". Each is empty if unknown.
func Operand(L *lua.LState, n int) (place, what string) {
	const levelsMax = 8 // maximum number of Go frames to skip
	for level := 0; level < levelsMax; level++ {
		dbg, ok := L.GetStack(level)
		if !ok {
			break
		}
		v, err := L.GetInfo("f", dbg, lua.LNil)
		if f, ok := v.(*lua.LFunction); err == nil && ok && !f.IsG {
			return OperandAt(f.Proto, pcOf(dbg)-1, n)
		}
		if n == Called && level > 0 { // called by a Go function
			break
		}
	}
	return "", ""
}

// NameIn extracts the name from a description returned by Operand.
func NameIn(what string) string {
	_, name, _ := strings.Cut(what, "'")
	name, _, _ = strings.Cut(name, "'")
	return name
}

// Operated returns the value that the running Lua function is calling or negating.
func Operated(L *lua.LState) lua.LValue {
	if dbg, ok := L.GetStack(0); ok {
		if v, err := L.GetInfo("f", dbg, lua.LNil); err == nil && !v.(*lua.LFunction).IsG {
			code := v.(*lua.LFunction).Proto.Code[pcOf(dbg)-1]
			register := code >> aShift & 0xff
			if int(code>>opShift) == lua.OP_UNM {
				register = code & (1<<cShift - 1)
			}
			return L.Get(int(register) + 1)
		}
	}
	return lua.LNil
}

// OperandAt is like Operand, for the instruction at pc.
func OperandAt(p *lua.FunctionProto, pc, n int) (place, what string) {
	o := findOperand(p, pc, n)
	if o.column > 0 {
		place = fmt.Sprintf("%s:%d:%d: ", p.SourceName, o.line, o.column)
	}
	if o.what != "" {
		what = " (" + o.what + ")"
	}
	return place, what
}

func operandsOf(p *lua.FunctionProto) []operand {
	if len(p.Constants) == 0 {
		return nil
	}
	u, ok := p.Constants[len(p.Constants)-1].(*lua.LUserData)
	if !ok {
		return nil
	}
	all, _ := u.Value.([]operand)
	return all
}

func findOperand(p *lua.FunctionProto, pc, n int) (found operand) {
	all := operandsOf(p)
	for i := sort.Search(len(all), func(i int) bool { return int(all[i].pc) >= pc }); i < len(all) && int(all[i].pc) == pc; i++ {
		if int(all[i].n) == n {
			found = all[i]
		}
	}
	return found
}

// works records the operands of the last instruction, numbering them from n.
func (f *function) works(n int, operands ...ast.Expr) {
	for i, e := range operands {
		if written, ok := f.unguarded[e]; ok {
			e = written
		}
		kind, name := f.describe(e)
		if o := newOperand(f.here()-1, n+i, kind, name, f.places.of(e)); o.what != "" || o.column > 0 {
			f.operands = append(f.operands, o)
		}
	}
}

// quoted quotes a name for an error message. It truncates the name, because scripts are not
// charged for building error messages.
func quoted(name string) string {
	const nameMax = 64
	if len(name) > nameMax {
		name = name[:nameMax] + "..."
	}
	return "'" + name + "'"
}

// describe returns e's kind and name as Lua 5.4's error messages give them.
func (f *function) describe(e ast.Expr) (kind, name string) {
	switch e := e.(type) {
	case *ast.IdentExpr:
		p, _ := f.find(e.Value, e.Line())
		return [...]string{global: "global", local: "local", outer: "upvalue"}[p], quoted(e.Value)
	case *ast.AttrGetExpr:
		switch k := e.Key.(type) {
		case *ast.StringExpr:
			if id, ok := e.Object.(*ast.IdentExpr); ok {
				if p, _ := f.find(id.Value, id.Line()); p == global {
					return "field", quoted(id.Value + "." + k.Value)
				}
			}
			return "field", quoted(k.Value)
		case *ast.IdentExpr:
			return "field", "[" + strings.Trim(quoted(k.Value), "'") + "]"
		case *ast.NumberExpr:
			return "field", "[" + strings.Trim(quoted(k.Value), "'") + "]"
		}
		return "field", "[...]"
	case *ast.FuncCallExpr:
		if e.Func == nil {
			return "result of", quoted(e.Method)
		}
		if _, name := f.describe(e.Func); name != "" {
			return "result of", name
		}
	}
	return "", ""
}

// places maps syntax nodes to the positions of their names. The parser keeps only lines.
type places map[any]ast.Position

// of returns the position of the last name in e.
func (p places) of(e ast.Expr) ast.Position {
	if at, ok := p[e]; ok {
		return at
	}
	switch e := e.(type) {
	case *ast.AttrGetExpr:
		if at, ok := p[e.Key]; ok {
			return at
		}
		return p.of(e.Object)
	case *ast.FuncCallExpr:
		if e.Func != nil {
			return p.of(e.Func)
		}
	}
	return ast.Position{}
}

// placesOf pairs each name in a chunk with its token. Both lists are in source order.
func placesOf(chunk []ast.Stmt, tokens []ast.Token) places {
	p := places{}
	if len(tokens) > 0 {
		p.visit(reflect.ValueOf(chunk), nil, &tokens)
	}
	return p
}

// isOperator is the set of strings in the syntax tree that are not names: the operators,
// and the empty method name of a plain call.
var isOperator = map[string]bool{"": true, "and": true, "or": true, "+": true, "-": true, "*": true, "/": true, "%": true, "^": true,
	"==": true, "~=": true, "<": true, "<=": true, ">": true, ">=": true}

// visit walks the subtree v. The owner is the enclosing expression or statement.
func (p places) visit(v reflect.Value, owner any, tokens *[]ast.Token) {
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			return
		}
		switch n := v.Interface().(type) {
		case *ast.NumberExpr:
		case *ast.RepeatStmt: // its condition comes first in the tree, but last in the source
			p.visit(reflect.ValueOf(n.Stmts), n, tokens)
			p.visit(reflect.ValueOf(n.Condition), n, tokens)
		default:
			p.visit(reflect.Indirect(reflect.ValueOf(n)), n, tokens)
		}
	case reflect.Slice:
		for i := range v.Len() {
			p.visit(v.Index(i), owner, tokens)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			p.visit(v.Field(i), owner, tokens)
		}
	case reflect.String:
		if isOperator[v.String()] { // a string literal that looks like an operator needs no position
			return
		}
		for i, t := range *tokens {
			if t.Str == v.String() && (t.Type == parse.TIdent || t.Type == parse.TString) {
				p[owner] = t.Pos
				*tokens = (*tokens)[i+1:]
				return
			}
		}
		*tokens = nil // the tree and the tokens disagree: omit the remaining columns rather than report wrong ones
	}
}

// Tokens returns the tokens of a source that the parser has accepted.
func Tokens(source string) (out []ast.Token) {
	sc, lexer := parse.NewScanner(strings.NewReader(source), ""), &parse.Lexer{PrevTokenType: ';'}
	for {
		t, err := sc.Scan(lexer)
		if err != nil || t.Type < 0 {
			return out
		}
		out = append(out, t)
		lexer.PrevTokenType = t.Type
	}
}
