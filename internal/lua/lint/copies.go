package lint

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// A stateCopy is a value that client code has read from an object, or that a method has copied.
// Changing it is legal, but a change that nothing reads was probably meant for the object.
// The variables that hold parts of the value share its stateCopy.
type stateCopy struct {
	owner   *local          // the variable that holds the whole value
	written *luafsm.Finding // the first change
	used    bool            // something may see a change
	shared  bool            // a part may have been stored elsewhere
	quiet   bool            // the current reads only serve to change the copy, or to name a part
}

// LostChanges reports the changes that a chunk of client code makes to copies of the state and
// never reads. The results of the methods for which isRemote is true are copies too. It also
// reports the numbers that a comma splits.
func LostChanges(source string, isObject func(name string) bool, isRemote func(object, method string) bool) []luafsm.Finding {
	src, f := luafsm.Parse(chunkScript(source))
	if f != nil {
		return nil
	}
	c := newChecker(src, map[string]*checked{}, isObject)
	c.isRemote = isRemote
	c.collect()
	c.dry, c.declared, c.fn = false, 0, &checkedFunc{client: true}
	c.block(src.Chunk)
	lost := c.fn.lostChanges(hintForClients)
	for _, fn := range c.fn.inner {
		lost = append(lost, fn.lostInClientCode()...)
	}
	return append(lost, c.lostValues...)
}

const hintForClients = "call a replicated method, or assign to the object's field in exec"

// lostInClientCode returns the lost changes in a function of client code and in its nested ones.
// The methods of objects that the code defines are checked when they are deployed.
func (f *checkedFunc) lostInClientCode() []luafsm.Finding {
	if f.method != 0 {
		return nil
	}
	lost := f.lostChanges(hintForClients)
	for _, fn := range f.inner {
		lost = append(lost, fn.lostInClientCode()...)
	}
	return lost
}

// copyingCall returns "object:method" if the path e starts at the result of a call that is
// a copy, and otherwise "".
func (c *checker) copyingCall(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.AttrGetExpr:
		return c.copyingCall(e.Object)
	case *ast.FuncCallExpr:
		if p := c.placeOf(e.Receiver); p.root && !c.dry && c.yieldsCopy(p, e) {
			return rootName(e.Receiver) + ":" + e.Method
		}
	}
	return ""
}

// yieldsCopy reports whether e calls a query or a replicated method of p, and either is client
// code, or the method makes a copy.
func (c *checker) yieldsCopy(p statePlace, e *ast.FuncCallExpr) bool {
	object := rootName(e.Receiver)
	if c.isRemote != nil {
		return c.find(object) == nil && c.isRemote(object, e.Method)
	}
	d := c.callees[callee{object: object, name: e.Method}]
	kind := d.kind
	if o := c.class(p.object); o != nil {
		d, kind = c.callees[callee{object: o.name, name: e.Method}], o.methods[e.Method]
	} else if c.find(object) != nil {
		return false
	}
	from, _ := c.fn.context()
	return (kind == command.Replicated || kind == command.QueryOnly) && (from == command.Local || c.returnsCopy(d, e.Args))
}

// variableOf returns the variable at which the path e starts, if it holds a copy.
func (c *checker) variableOf(e ast.Expr) *local {
	if l := c.find(rootName(e)); l != nil && l.copy != nil {
		return l
	}
	return nil
}

// holdCopy records whether the new variable l holds a copy. Its value is e, or an element of e.
// The from argument is the result of variableOf(e) before l was declared.
func (c *checker) holdCopy(l, from *local, e ast.Expr) {
	l.loops = c.fn.loops
	e = withoutDefault(e)
	if from != nil {
		l.copy = from.copy
		return
	}
	if c.dry {
		return
	}
	kind, _ := c.fn.context()
	atClient := kind == command.Local || c.fn.client
	copied := atClient && (l.holds.part || c.placeOf(e).part) || c.copyingCall(e) != ""
	// Arguments takes every global for an object, even one such as "package".
	if name := rootName(e); copied && !luafsm.IsGlobal(name) && missing(name) == "" {
		l.copy = &stateCopy{owner: l}
		c.fn.copies = append(c.fn.copies, l.copy)
	}
}

// withoutDefault returns x if e is "x or {}", or has another new table as its default, and
// otherwise e.
func withoutDefault(e ast.Expr) ast.Expr {
	if or, ok := e.(*ast.LogicalOpExpr); ok && or.Operator == "or" && isNewTable(or.Rhs) {
		return or.Lhs
	}
	return e
}

// isNewTable reports whether e makes a table that shares no part with another value.
func isNewTable(e ast.Expr) bool {
	t, ok := e.(*ast.TableExpr)
	return ok && !slices.ContainsFunc(t.Fields, func(f *ast.Field) bool {
		switch f.Value.(type) {
		case *ast.NumberExpr, *ast.StringExpr, *ast.TrueExpr, *ast.FalseExpr:
			return false
		}
		return !isNewTable(f.Value)
	})
}

// givesDefault reports whether assigning value to a variable leaves it with its old value or a
// new table, as in "r = r or {}". A change to it is then lost as before.
func givesDefault(variable *ast.IdentExpr, value ast.Expr) bool {
	old, ok := withoutDefault(value).(*ast.IdentExpr)
	return isNewTable(value) || ok && old.Value == variable.Value
}

// readCopy records a use of a variable that holds a copy.
func (c *checker) readCopy(l *local, e *ast.IdentExpr) {
	switch s := l.copy; {
	case s.owner.fn != c.fn: // a nested function may run at any time
		s.used = true
	case s.quiet:
	case s.written != nil || c.fn.loops > l.loops: // in a loop, an earlier line sees the change too
		s.used = true
	case c.fn.testing:
	case c.fn.indexed == e:
		s.shared = true
	default:
		s.used = true
	}
}

// test walks expressions whose values only steer an if statement or a loop.
func (c *checker) test(list ...ast.Expr) {
	c.fn.testing = true
	c.exprs(list)
	c.fn.testing = false
}

// changedTables returns the tables that a statement changes, if that is all it does.
func (c *checker) changedTables(s ast.Stmt) (tables []ast.Expr) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		for _, e := range s.Lhs {
			field, ok := e.(*ast.AttrGetExpr)
			if !ok {
				return nil
			}
			tables = append(tables, field.Object)
		}
	case *ast.FuncCallStmt:
		return c.writtenBy(s.Expr)
	case *ast.ReturnStmt:
		if c.fn.chunk && len(s.Exprs) == 1 { // ChunkCode turns a lone call into a return statement
			return slices.DeleteFunc(c.writtenBy(s.Exprs[0]), func(e ast.Expr) bool { return c.copyingCall(e) == "" })
		}
		return c.popped(s.Exprs)
	case *ast.LocalAssignStmt:
		return c.popped(s.Exprs)
	}
	return tables
}

// writtenBy returns the table that e changes, if it is a call such as table.insert(t, v).
func (c *checker) writtenBy(e ast.Expr) []ast.Expr {
	if call, ok := e.(*ast.FuncCallExpr); ok && len(call.Args) > 0 && luacode.Writers[c.builtinName(call.Func)] {
		return []ast.Expr{call.Args[0]}
	}
	return nil
}

// popped returns t if values is table.remove(t), and that is a local method's first change to the copy in
// t. After another change, or in a loop, the call may be a way to read the copy.
func (c *checker) popped(values []ast.Expr) []ast.Expr {
	if len(values) != 1 || c.fn.within().method != command.Local {
		return nil
	}
	call, ok := values[0].(*ast.FuncCallExpr)
	if !ok || len(call.Args) == 0 || c.builtinName(call.Func) != "table.remove" {
		return nil
	}
	if l := c.variableOf(call.Args[0]); l == nil || l.copy.written != nil || c.fn.loops > l.loops {
		return nil
	}
	return call.Args[:1]
}

// stmtWithCopies walks a statement, and records the changes that it makes to copies.
func (c *checker) stmtWithCopies(s ast.Stmt) {
	if a, ok := s.(*ast.AssignStmt); ok && len(a.Lhs) == 1 && len(a.Rhs) == 1 {
		if id, ok := a.Lhs[0].(*ast.IdentExpr); ok && givesDefault(id, a.Rhs[0]) && c.variableOf(id) != nil {
			held := c.variableOf(id).copy
			held.quiet = true
			defer func() { held.quiet = false }()
		}
	}
	tables := c.changedTables(s)
	for _, e := range tables {
		if call := c.copyingCall(e); call != "" {
			text := "the result of " + call + " is a copy of the state, so this change does not reach the object; "
			c.fn.copies = append(c.fn.copies, &stateCopy{written: &luafsm.Finding{File: c.src.Name, Line: s.Line(), Col: 1, Text: text}})
		}
	}
	if slices.ContainsFunc(tables, func(e ast.Expr) bool {
		l := c.variableOf(e)
		return l == nil || c.replaced[l.n] || c.replaced[l.copy.owner.n]
	}) {
		tables = nil
	}
	var changed []*stateCopy // the statement may declare a variable that hides one of the tables
	for _, e := range tables {
		l := c.variableOf(e)
		changed = append(changed, l.copy)
		_, direct := e.(*ast.IdentExpr)
		l.copy.quiet = true
		l.copy.used = l.copy.used || l.copy.shared && (!direct || l != l.copy.owner)
		if l.copy.written == nil {
			c.note(l.name, s.Line()) // for the column; the walk below notes it again
			at := c.spot(l.name, s.Line())
			c.seen[nameOnLine{l.name, s.Line()}]--
			at.Text = "'" + l.name + "' is a copy of the state, so this change does not reach the object; "
			l.copy.written = &at
		}
	}
	c.stmt(s)
	for _, held := range changed {
		held.quiet = false
	}
}

// noteLostChanges adds the warnings for the current function, whose walk has ended.
func (c *checker) noteLostChanges() {
	if len(c.fn.copies) == 0 {
		return
	}
	hint := "assign to the object's field, or call a method that does"
	if kind, _ := c.fn.context(); kind == command.Local {
		hint = c.replicatedHint()
	}
	c.ignored = append(c.ignored, c.fn.lostChanges(hint)...)
}

// lostChanges returns a finding for each copy that f changes in vain.
func (f *checkedFunc) lostChanges(hint string) (out []luafsm.Finding) {
	for _, s := range f.copies {
		if s.written != nil && !s.used {
			lost := *s.written
			lost.Text += hint
			out = append(out, lost)
		}
	}
	return out
}
