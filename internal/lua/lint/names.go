package lint

import (
	"cmp"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// This file checks the names that a script reads and assigns.

// assign checks the assignment target e. The value is nil if the right-hand side has no
// expression for this target.
func (c *checker) assign(e, value ast.Expr) {
	c.noteHelperTarget(e, value)
	id, ok := e.(*ast.IdentExpr)
	if !ok {
		c.expr(e)
		c.change(e, value)
		c.noteTopWrite(e)
		return
	}
	c.note(id.Value, id.Line())
	c.noteTopWrite(id)
	l := c.find(id.Value)
	if l == nil {
		c.globals[id.Value] = true
	} else {
		c.assigned[l.n] = true
		c.replaced[l.n] = c.replaced[l.n] || !givesDefault(id, value)
		c.discardedSelf(id, l, value)
	}
	o := c.class(c.fn.within().object)
	switch {
	case l == nil && o != nil && o.fields[id.Value]:
		c.report(id.Value, id.Line(), "assignment to global '%s'; write self.%s, or declare it local", id.Value, id.Value)
	case l == nil:
		c.report(id.Value, id.Line(), "assignment to global '%s'; declare it local, or keep data in self", id.Value)
	case l.fn.chunk && !c.fn.chunk:
		c.report(id.Value, id.Line(), "assignment to top-level variable '%s'; keep data in self", id.Value)
		if !c.dry {
			c.pending[len(c.pending)-1].loading = true
		}
	}
}

func (c *checker) use(e *ast.IdentExpr) {
	c.note(e.Value, e.Line())
	if l := c.find(e.Value); l != nil {
		if l.object != nil && c.dry {
			l.object.other++
		}
		c.noteTopRead(e)
		c.useOfBuiltin(e, l)
		if l.copy != nil {
			c.readCopy(l, e)
		}
		if l.keeps && !c.fn.chunk {
			c.report(e.Value, e.Line(), "'%s' is an iterator created when the script was loaded, so it would keep its position between calls; call gmatch in the method", e.Value)
		}
		if l.body != nil {
			c.useHelper(e, l)
		}
		c.useAssignedHelper(e, e, "")
		return
	}
	c.refer(e.Value, "", e.Line())
	if luafsm.IsGlobal(e.Value) || c.objects[e.Value] != nil || c.known(e.Value) {
		return
	}
	if c.forLocalMethods(e.Value) {
		if c.applied == e {
			f := c.spot(e.Value, e.Line())
			f.Text = e.Value + ": not available in replicated code"
			c.forClients = append(c.forClients, pending{fn: c.fn, f: f, runs: true})
		}
		return
	}
	if hint := missing(e.Value); hint != "" {
		c.absent(e, e.Value, e.Value, e.Line(), hint)
		return
	}
	c.reportUnknown(e, e.Value, cmp.Or(c.ownHint(e.Value), luacode.NameHint(e.Value)))
}

// useOfBuiltin warns if replicated code calls an unavailable built-in function through a variable,
// unless it may have tested the variable first.
func (c *checker) useOfBuiltin(e *ast.IdentExpr, l *local) {
	if c.applied != e {
		l.unavailable = ""
	} else if l.unavailable != "" && !c.assigned[l.n] && c.inMachine() {
		c.ignore(e.Value, e.Line(), l.unavailable)
	}
}

// unavailable returns the error for calling e, if it names a function that replicated code lacks.
func (c *checker) unavailable(e ast.Expr) string {
	suffix := ""
	if field, ok := e.(*ast.AttrGetExpr); ok {
		key, isName := field.Key.(*ast.StringExpr)
		if !isName {
			return ""
		}
		e, suffix = field.Object, "."+key.Value
	}
	if id, ok := e.(*ast.IdentExpr); ok && c.find(id.Value) == nil && id.Value != "require" { // a script has require while it loads
		return luafsm.Missing(id.Value + suffix)
	}
	return ""
}

// reportUnknown reports a name that replicated code lacks. It starts with the identifier id.
func (c *checker) reportUnknown(id *ast.IdentExpr, name, hint string) {
	c.report(id.Value, id.Line(), "unknown name '%s'%s", name, hint)
	if !c.dry {
		c.pending[len(c.pending)-1].unknown = name
	}
}

// ownHint suggests self.name or self:name() if the method's object has such a member.
func (c *checker) ownHint(name string) string {
	o := c.class(c.fn.within().object)
	switch {
	case o == nil:
		return ""
	case o.methods[name] != 0:
		return "; write self:" + name + "(...)"
	case o.fields[name]:
		return "; write self." + name
	}
	return ""
}

func (c *checker) attr(e *ast.AttrGetExpr) {
	c.accessed = e
	id, isName := e.Object.(*ast.IdentExpr)
	k, isField := e.Key.(*ast.StringExpr)
	if !isName || !isField || c.find(id.Value) != nil || c.objects[id.Value] != nil {
		c.fn.indexed = e.Object
		c.expr(e.Object)
		if o, kind := c.receiver(e.Object); o != nil && isField && (kind != command.Local || k.Value != "replicated" && k.Value != "query") {
			c.understood(o)
		}
		if isField {
			c.note(k.Value, k.Line())
			c.useAssignedHelper(e, e.Object, k.Value)
			c.referToMember(e.Object, k.Value, k.Line())
			if o, kind := c.receiver(e.Object); o != nil && kind == command.Local {
				c.definitionField(e, o, k)
			}
			c.methodOfDefinition(e, k)
			c.noteOwner(e.Object)
		} else {
			c.expr(e.Key)
		}
		return
	}
	full := id.Value + "." + k.Value
	isLib, has := luafsm.IsLibrary(id.Value, k.Value)
	has = has || id.Value == "_G" && luafsm.IsGlobal(k.Value)
	hint := missing(full)
	if hint == "" && !isLib { // the whole table may be unavailable
		hint = missing(id.Value)
	}
	if !isLib && hint == "" || has {
		c.expr(e.Object)
		c.note(k.Value, k.Line())
		return
	}
	c.note(id.Value, id.Line())
	c.note(k.Value, k.Line())
	if hint != "" {
		c.absent(e, id.Value, full, id.Line(), hint)
	} else {
		c.reportUnknown(id, full, "")
	}
}

// absent checks a use of a standard Lua name that is nil in replicated code. Portable
// libraries test whether such a name exists before they call it. A call is therefore
// reported only if no test precedes it and the calling code is known to be used.
//
// The expression e is written as full, and starts with the identifier name.
func (c *checker) absent(e ast.Expr, name, full string, line int, hint string) {
	if c.applied != e {
		c.looked[hint] = true
	}
	if c.looked[hint] || c.dry {
		return
	}
	c.report(name, line, "%s", hint)
	c.pending[len(c.pending)-1].runs = true
	if luafsm.IsModule(name) {
		c.noteClientsLack(name, line, hint)
	} else if advice, lacking := laterLua[full]; lacking {
		c.noteClientsLack(name, line, full+": not available in local methods; "+advice)
	}
}
