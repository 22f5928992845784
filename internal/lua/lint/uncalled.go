package lint

import (
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// UncalledEntry returns a warning, and its line, about a function that looks like the entry point
// of a script, but that the script never calls. That is a function named main, the last unused one
// in a script that consists of definitions, or one that is written in the script's return
// statement. The warning is "" if there is none.
func UncalledEntry(stmts []ast.Stmt, source string) (warning string, line int) {
	if len(stmts) == 0 {
		return "", 0
	}
	acts := slices.ContainsFunc(stmts, func(s ast.Stmt) bool { return !isDefinition(s) })
	if name, line := uncalled(stmts, luacode.Tokens(source), acts); name != "" {
		return "the function " + name + " is never called; call it at the end of the script", line
	}
	if last, ok := stmts[len(stmts)-1].(*ast.ReturnStmt); ok {
		if fn := writtenFunction(last.Exprs...); fn != nil {
			return "the script returns this function, but nothing calls it; put its body at the top level", fn.Line()
		}
	}
	return "", 0
}

// writtenFunction returns the first function expression among values, or in their table constructors.
func writtenFunction(values ...ast.Expr) *ast.FunctionExpr {
	for _, value := range values {
		switch value := value.(type) {
		case *ast.FunctionExpr:
			return value
		case *ast.TableExpr:
			for _, field := range value.Fields {
				if fn := writtenFunction(field.Value); fn != nil {
					return fn
				}
			}
		}
	}
	return nil
}

// uncalled returns a top-level function that nothing else mentions: main, or else the last one.
func uncalled(stmts []ast.Stmt, tokens []ast.Token, onlyMain bool) (name string, line int) {
	reachesGlobals := func(t ast.Token) bool { return t.Str == "_G" || t.Str == "getfenv" }
	if slices.ContainsFunc(tokens, reachesGlobals) {
		return "", 0
	}
	for _, s := range stmts {
		defined, fn := definedFunction(s)
		if fn == nil || onlyMain && defined != "main" {
			continue
		}
		mentions, recursive := 0, 0
		for i, t := range tokens {
			// A field may also be reached through a string.
			if t.Str != defined || !definesField(s) && !tokenList(tokens).isVariable(i, defined) {
				continue
			}
			mentions++
			if t.Pos.Line > fn.Line() && t.Pos.Line < fn.LastLine() {
				recursive++
			}
		}
		if returnsOnly(stmts, defined) { // that does not call it
			mentions--
		}
		if mentions-recursive > 1 {
			continue
		}
		if name, line = defined, s.Line(); name == "main" {
			break
		}
	}
	return name, line
}

// returnsOnly reports whether the script ends by returning just the variable with this name.
func returnsOnly(stmts []ast.Stmt, name string) bool {
	last, ok := stmts[len(stmts)-1].(*ast.ReturnStmt)
	return ok && len(last.Exprs) == 1 && luacode.Path(last.Exprs[0]) == name
}

// isDefinition reports whether a top-level statement only gives something a name, or returns a
// variable as a module does.
func isDefinition(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.FuncDefStmt, *ast.LocalAssignStmt, *ast.AssignStmt:
		return true
	case *ast.ReturnStmt:
		return !slices.ContainsFunc(s.Exprs, func(e ast.Expr) bool {
			_, isVariable := e.(*ast.IdentExpr)
			return !isVariable
		})
	}
	return false
}

// definesField reports whether a statement that defines a function stores it in a table.
func definesField(s ast.Stmt) bool {
	var target ast.Expr
	switch s := s.(type) {
	case *ast.FuncDefStmt:
		target = s.Name.Func
	case *ast.AssignStmt:
		target = s.Lhs[0]
	default:
		return false
	}
	_, isVariable := target.(*ast.IdentExpr)
	return !isVariable
}

// definedFunction returns the function that a statement defines, if any, and the last part of
// its name.
func definedFunction(s ast.Stmt) (name string, fn *ast.FunctionExpr) {
	var target ast.Expr
	switch s := s.(type) {
	case *ast.FuncDefStmt:
		name, target, fn = s.Name.Method, s.Name.Func, s.Func
	case *ast.AssignStmt:
		target = s.Lhs[0]
		fn, _ = s.Rhs[0].(*ast.FunctionExpr)
	case *ast.LocalAssignStmt:
		if name = s.Names[0]; len(s.Exprs) > 0 {
			fn, _ = s.Exprs[0].(*ast.FunctionExpr)
		}
	}
	switch target := target.(type) {
	case *ast.IdentExpr:
		name = target.Value
	case *ast.AttrGetExpr:
		if key, ok := target.Key.(*ast.StringExpr); ok {
			name = key.Value
		}
	}
	if name == "" || strings.HasPrefix(name, "__") { // Lua calls metamethods itself
		return "", nil
	}
	return name, fn
}
