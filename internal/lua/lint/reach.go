package lint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// This file follows methods into the modules that they use.

// A moduleField names a field of a module, or the module itself if name is empty.
type moduleField struct{ script, name string }

// field returns a field of the module m, or the zero value if m is not a module.
func (m moduleField) field(name string) moduleField {
	if m.script == "" || m.name != "" {
		return moduleField{}
	}
	return moduleField{m.script, name}
}

// forbiddenInModules reports what the functions of modules may not do for the methods that use
// them: calls such as os.time() for replicated code, emit or a write for a query, and calls against the
// calling rules. Check accepts them, because a module may also serve other methods and clients.
// They are only warnings, since the method may never take the branch that has the call.
//
// If deployed is not nil, the calls of its objects are checked too.
func forbiddenInModules(scripts []command.Script, deployed *luafsm.Outline, cache scriptCache) (out []luafsm.Finding) {
	if !slices.ContainsFunc(scripts, cache.isModule) {
		return nil
	}
	all := walkedTogether(scripts, deployed, cache)
	used := useThroughModules(all)
	for _, c := range all {
		own := c.methodUse() // Check reports what the script's own methods use
		for _, p := range slices.Concat(c.pending, c.forClients) {
			if user := used.inMachine(p.fn); p.runs && user != "" && own[p.fn] == nil {
				p.f.Text += fmt.Sprintf(" (%s uses this function)", user)
				out = append(out, p.f)
			}
		}
		for _, change := range c.changes {
			if query := used[change.fn][command.QueryOnly]; query != "" && len(used[change.fn]) == 1 && own[change.fn] == nil {
				change.at.Text = fmt.Sprintf("query methods can't change state (%s uses this function)", query)
				out = append(out, change.at)
			}
		}
		isOwn := func(call helperCall) bool { return own[call.fn] != nil }
		c.calls, c.effects, c.findings = slices.DeleteFunc(c.calls, isOwn), slices.DeleteFunc(c.effects, isOwn), nil
		c.checkHelpers(used)
		out = append(out, c.findings...)
	}
	return limited(out, findingsMax)
}

// walkedTogether is like walked, for scripts that know each other's objects and the deployed ones.
func walkedTogether(scripts []command.Script, deployed *luafsm.Outline, cache scriptCache) (all []*checker) {
	objects := map[string]*checked{}
	for _, s := range scripts {
		if src := cache.source(s); src != nil {
			c := newChecker(src, objects, noObject)
			c.collect()
			all = append(all, c)
		}
	}
	for _, s := range scripts {
		if deployed == nil {
			break
		}
		for name, methods := range foreignObjects(*deployed, s) {
			if objects[name] == nil {
				objects[name] = &checked{name: name, methods: methods, fields: map[string]bool{}}
			}
		}
	}
	for _, c := range all {
		c.walk()
	}
	return all
}

// useThroughModules is like checker.methodUse, but also follows the fields of modules.
func useThroughModules(all []*checker) methodUse {
	exports := map[moduleField]*checkedFunc{}
	refs := map[*checkedFunc]map[*local]bool{}
	for _, c := range all {
		c.addExports(exports)
		maps.Copy(refs, c.refs)
	}
	used := methodUse{}
	var visit func(f, method *checkedFunc)
	visit = func(f, method *checkedFunc) {
		if f == nil || used[f][method.method] != "" {
			return
		}
		if used[f] == nil {
			used[f] = map[command.MethodKind]string{}
		}
		used[f][method.method] = method.title()
		for _, inner := range f.inner {
			visit(inner, method)
		}
		for l := range refs[f] {
			visit(l.body, method)
		}
		for _, field := range f.uses {
			visit(exports[field], method)
		}
	}
	for _, c := range all {
		for _, m := range c.methods {
			visit(m, m)
		}
	}
	return used
}

// inMachine names a method that uses f in the state machine, or returns "" if none does.
func (u methodUse) inMachine(f *checkedFunc) string {
	return cmp.Or(u[f][command.Replicated], u[f][command.QueryOnly], u[f][kindInit], u[f][kindMigrate])
}

// returned returns the expression of the script's final return statement, or nil. Of
// setmetatable(M, ...), it returns M.
func (c *checker) returned() ast.Expr {
	if n := len(c.src.Chunk); n > 0 {
		if last, ok := c.src.Chunk[n-1].(*ast.ReturnStmt); ok && len(last.Exprs) == 1 {
			if call, ok := last.Exprs[0].(*ast.FuncCallExpr); ok && len(call.Args) == 2 && luacode.Path(call.Func) == "setmetatable" {
				return call.Args[0]
			}
			return last.Exprs[0]
		}
	}
	return nil
}

// isReturned reports whether the script ends by returning the variable with this name.
func (c *checker) isReturned(name string) bool {
	id, ok := c.returned().(*ast.IdentExpr)
	return ok && id.Value == name
}

// addExports adds the functions that the script's top level puts in the table that it returns.
func (c *checker) addExports(exports map[moduleField]*checkedFunc) {
	add := func(key, value ast.Expr) {
		if k, ok := key.(*ast.StringExpr); ok {
			exports[moduleField{c.src.Name, k.Value}] = c.bodies[value]
		}
	}
	addTable := func(e ast.Expr) {
		if table, ok := e.(*ast.TableExpr); ok {
			for _, f := range table.Fields {
				add(f.Key, f.Value)
			}
		}
	}
	assign := func(target, value ast.Expr) {
		if a, ok := target.(*ast.AttrGetExpr); ok {
			if id, ok := a.Object.(*ast.IdentExpr); ok && c.isReturned(id.Value) {
				add(a.Key, value)
			}
		}
	}
	for _, s := range c.src.Chunk {
		switch s := s.(type) {
		case *ast.LocalAssignStmt:
			if len(s.Exprs) > 0 && c.isReturned(s.Names[0]) {
				addTable(s.Exprs[0])
			}
		case *ast.AssignStmt:
			assign(s.Lhs[0], s.Rhs[0])
		case *ast.FuncDefStmt:
			if s.Name.Func != nil {
				assign(s.Name.Func, s.Func)
			} else {
				assign(&ast.AttrGetExpr{Object: s.Name.Receiver, Key: &ast.StringExpr{Value: s.Name.Method}}, s.Func)
			}
		}
	}
	addTable(c.returned())
	exports[moduleField{script: c.src.Name}] = c.bodies[c.returned()] // the module may be a function
}

// moduleFieldOf returns the module or the module's field that e denotes, or the zero value.
func (c *checker) moduleFieldOf(e ast.Expr) moduleField {
	switch e := e.(type) {
	case *ast.IdentExpr:
		switch l := c.find(e.Value); {
		case l == nil || c.assigned[l.n]:
		case l.fn.chunk && c.isReturned(l.name):
			return moduleField{script: c.src.Name}
		default:
			return l.imported
		}
	case *ast.AttrGetExpr:
		if _, nested := e.Object.(*ast.AttrGetExpr); !nested {
			if k, ok := e.Key.(*ast.StringExpr); ok {
				return c.moduleFieldOf(e.Object).field(k.Value)
			}
		}
	case *ast.FuncCallExpr:
		if f, ok := e.Func.(*ast.IdentExpr); ok && f.Value == "require" && c.find(f.Value) == nil && len(e.Args) > 0 {
			if module, ok := e.Args[0].(*ast.StringExpr); ok {
				return moduleField{script: module.Value + ".lua"}
			}
		}
	}
	return moduleField{}
}

// useModuleField records that the current function refers to m, unless m is the zero value.
func (c *checker) useModuleField(m moduleField) {
	if m.script != "" {
		c.fn.uses = append(c.fn.uses, m)
	}
}
