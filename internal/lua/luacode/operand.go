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

// operand is what an instruction works on, as errors name it.
type operand struct {
	pc, n      int // the instruction; 0 for what is called, else the number of the operand
	kind, name string
	at         ast.Position
	use        Use
}

// Called is the number of what a call calls; operands are numbered from 1.
const Called = 0

// Operand is where operand n of what the innermost Lua function does stands, as
// "script:line:column: ", and what it is, as " (field 'x')"; empty when not known.
func Operand(L *lua.LState, n int) (place, what string) {
	const levelsMax = 8 // functions of Go between the instruction and the caller
	for level := 0; level < levelsMax; level++ {
		dbg, ok := L.GetStack(level)
		if !ok {
			break
		}
		v, err := L.GetInfo("f", dbg, lua.LNil)
		if f, ok := v.(*lua.LFunction); err == nil && ok && !f.IsG {
			return OperandAt(f.Proto, pcOf(dbg)-1, n)
		}
		if n == Called && level > 0 { // called by a function of Go
			break
		}
	}
	return "", ""
}

// NameIn is the name in what Operand says.
func NameIn(what string) string {
	_, name, _ := strings.Cut(what, "'")
	name, _, _ = strings.Cut(name, "'")
	return name
}

// Operated is what the Lua function that runs calls or negates.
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

// OperandAt is Operand for the instruction at pc.
func OperandAt(p *lua.FunctionProto, pc, n int) (place, what string) {
	o := findOperand(p, pc, n)
	if o.at.Column > 0 {
		place = fmt.Sprintf("%s:%d:%d: ", p.SourceName, o.at.Line, o.at.Column)
	}
	if o.kind != "" {
		what = fmt.Sprintf(" (%s %s)", o.kind, o.name)
	}
	return place, what
}

// findOperand returns operand n of an instruction, or the zero value.
func findOperand(p *lua.FunctionProto, pc, n int) (found operand) {
	if len(p.Constants) == 0 {
		return found
	}
	u, ok := p.Constants[len(p.Constants)-1].(*lua.LUserData)
	if !ok {
		return found
	}
	all := u.Value.([]operand)
	for i := sort.Search(len(all), func(i int) bool { return all[i].pc >= pc }); i < len(all) && all[i].pc == pc; i++ {
		if all[i].n == n {
			found = all[i]
		}
	}
	return found
}

// works notes the operands of the last instruction, the first being number n.
func (f *function) works(n int, operands ...ast.Expr) {
	for i, e := range operands {
		o := operand{pc: f.here() - 1, n: n + i, at: f.places.of(e)}
		if o.kind, o.name = f.describe(e); o.kind != "" || o.at.Column > 0 {
			f.operands = append(f.operands, o)
		}
	}
}

// quoted is a name as errors show it: they are made without a charge.
func quoted(name string) string {
	const nameMax = 64
	if len(name) > nameMax {
		name = name[:nameMax] + "..."
	}
	return "'" + name + "'"
}

// describe says what e is, in the words of Lua 5.4.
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

// places are where names stand in a source. The parser keeps lines only.
type places map[any]ast.Position

// of is where the last name of e stands.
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

// placesOf finds the names of a chunk among the tokens that it was made of: both
// have them in the order of the text.
func placesOf(chunk []ast.Stmt, tokens []ast.Token) places {
	p := places{}
	if len(tokens) > 0 {
		p.visit(reflect.ValueOf(chunk), nil, &tokens)
	}
	return p
}

// isOperator has what the tree has as operators, and "" where a call has no method.
var isOperator = map[string]bool{"": true, "and": true, "or": true, "+": true, "-": true, "*": true, "/": true, "%": true, "^": true,
	"==": true, "~=": true, "<": true, "<=": true, ">": true, ">=": true}

// visit goes through a part of the tree that belongs to an expression or statement.
func (p places) visit(v reflect.Value, owner any, tokens *[]ast.Token) {
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			return
		}
		switch n := v.Interface().(type) {
		case *ast.NumberExpr:
		case *ast.RepeatStmt: // whose condition comes first in the tree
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
		if isOperator[v.String()] { // texts that look like one need no place
			return
		}
		for i, t := range *tokens {
			if t.Str == v.String() && (t.Type == parse.TIdent || t.Type == parse.TString) {
				p[owner] = t.Pos
				*tokens = (*tokens)[i+1:]
				return
			}
		}
		*tokens = nil // it is not as expected: no more columns, rather than wrong ones, or a search to the end for each name
	}
}

// Tokens are those of a source that the parser has taken.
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
