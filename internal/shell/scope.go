package shell

import (
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/shell/dialect"
)

// nameKeep is the name of the hidden keep function. It is not a valid Lua identifier.
const nameKeep = "(keep)"

// compileInScope compiles statements with the locals of earlier inputs in scope. New locals
// remain visible to later inputs, unless the input is an expression.
func (s *Session) compileInScope(stmts []ast.Stmt, tokens []ast.Token, name string, expression bool) (*lua.FunctionProto, error) {
	outer := []string{nameKeep}
	prefix := []ast.Token{{Type: parse.TIdent, Str: nameKeep}}
	inner := &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: stmts}
	for _, t := range tokens {
		inner.ParList.HasVargs = inner.ParList.HasVargs || t.Type == parse.T3Comma
		if _, ok := s.locals.Load(t.Str); ok && t.Type == parse.TIdent && !slices.Contains(outer, t.Str) {
			outer, prefix = append(outer, t.Str), append(prefix, t)
		}
	}
	if !expression && !slices.ContainsFunc(stmts, isLabel) { // appending a statement after a final label could make a goto invalid
		inner.Stmts = withKeep(stmts)
	}
	wrapped := []ast.Stmt{&ast.LocalAssignStmt{Names: outer}, &ast.ReturnStmt{Exprs: []ast.Expr{inner}}}
	proto, err := compile(wrapped, append(prefix, tokens...), name)
	if err != nil {
		return nil, err
	}
	return proto.FunctionPrototypes[0], nil
}

func isLabel(s ast.Stmt) bool {
	_, ok := s.(*ast.LabelStmt)
	return ok
}

// withKeep inserts a call to the hidden keep function into stmts. A final bare "return"
// ends the script. A "return" with values only prints them, because programs use that form
// to send expressions.
func withKeep(stmts []ast.Stmt) []ast.Stmt {
	declared, end := &ast.ReturnStmt{}, len(stmts)
	call := &ast.FuncCallExpr{Func: &ast.IdentExpr{Value: nameKeep}, Args: []ast.Expr{&ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{declared}}}}
	for i, stmt := range stmts {
		switch stmt := stmt.(type) {
		case *ast.LocalAssignStmt:
			for _, name := range stmt.Names {
				declared.Exprs = append(declared.Exprs, &ast.IdentExpr{Value: name})
			}
		case *ast.ReturnStmt:
			end = i
			if len(stmt.Exprs) == 0 {
				call.Args = append(call.Args, &ast.TrueExpr{})
			}
		}
	}
	return slices.Insert(stmts, end, ast.Stmt(&ast.FuncCallStmt{Expr: call}))
}

// bind creates the function for a compiled chunk and binds it to earlier inputs' locals.
func (s *Session) bind(t *task, proto *lua.FunctionProto) *lua.LFunction {
	fn := t.thread.NewFunctionFromProto(proto)
	t.returned = false
	for i, name := range proto.DbgUpvalues {
		if v, ok := s.locals.Load(name); ok {
			fn.Upvalues[i] = v.(*lua.Upvalue)
			continue
		}
		fn.Upvalues[i], t.returned = &lua.Upvalue{}, true
		fn.Upvalues[i].SetValue(dialect.GoFunction(s.luaKeep))
	}
	return fn
}

// luaKeep saves an input's top-level locals for later inputs. Its Lua arguments are a
// closure that captures the locals, and a flag that is true if the input ends the script.
func (s *Session) luaKeep(l *lua.LState) int {
	closure := l.CheckFunction(1)
	for i, name := range closure.Proto.DbgUpvalues {
		s.locals.Store(name, closure.Upvalues[i])
		if _, hidden := s.Object(name); hidden && s.conf.Pretty != nil {
			fmt.Fprintf(s.conf.Err, "the local variable %s shadows the object; use _G.%[1]s to access the object\n", name)
		}
	}
	s.sched.current.returned = l.ToBool(2)
	return 0
}

// variable returns the value of a top-level local or a global. It ignores objects.
func (s *Session) variable(name string) lua.LValue {
	if v, ok := s.locals.Load(name); ok {
		return v.(*lua.Upvalue).Value()
	}
	return s.lua.G.Global.RawGetString(name)
}
