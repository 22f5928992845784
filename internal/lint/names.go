package lint

import (
	"cmp"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// This file checks the names that a script reads and assigns.

// assign checks the assignment target e. The value is nil if the right-hand side has no
// expression for this target.
func (c *checker) assign(e, value ast.Expr) {
	id, ok := e.(*ast.IdentExpr)
	if !ok {
		c.expr(e)
		c.checkAssignment(e, value)
		return
	}
	c.note(id.Value, id.Line())
	l := c.find(id.Value)
	if l != nil {
		c.assigned[l.n] = true
	}
	o := c.class(c.fn.within().object)
	switch {
	case l == nil && o != nil && o.fields[id.Value]:
		c.report(id.Value, id.Line(), "assignment to global '%s'; write self.%s, or declare it local", id.Value, id.Value)
	case l == nil:
		c.report(id.Value, id.Line(), "assignment to global '%s'; declare it local, or keep data in self", id.Value)
	case l.fn.chunk && !c.fn.chunk:
		c.reportIf(anyMethod, id.Value, id.Line(), "assignment to top-level variable '%s'; keep data in self", id.Value)
	}
}

func (c *checker) use(e *ast.IdentExpr) {
	c.note(e.Value, e.Line())
	if l := c.find(e.Value); l != nil {
		if l.object != nil && c.dry {
			l.object.other++
		}
		if l.body != nil {
			if c.refs[c.fn] == nil {
				c.refs[c.fn] = map[*local]bool{}
			}
			c.refs[c.fn][l] = true
		}
		return
	}
	c.refer(&c.reaching, reference{object: e.Value, line: e.Line(), applied: c.applied == e})
	if e.Value == "object" && c.applied != e { // it is passed on, to define objects that can't be tracked
		c.open = true
	}
	if luafsm.IsGlobal(e.Value) || c.objects[e.Value] != nil || c.known(e.Value) {
		return
	}
	if hint := missing(e.Value); hint != "" {
		c.absent(e, e.Value, e.Value, e.Line(), hint)
		return
	}
	if !c.open {
		c.reportUnknown(e, e.Value, cmp.Or(c.ownHint(e.Value), luacode.NameHint(e.Value)))
	}
}

// clientGlobals are the names that clients have, besides those that the function missing knows.
var clientGlobals = map[string]bool{"acting_as": true, "await": true, "exit": true, "explain": true, "http": true, "watch": true}

// reportUnknown reports e, a global or a library's field that is nil in replicated code, unless the
// script tests for it. Reading it does not fail, so that alone is a risk rather than an error.
func (c *checker) reportUnknown(e ast.Expr, name, hint string) {
	if c.probed[name] {
		return
	}
	p, text := pending{when: unlessClients}, "unknown name '"+name+"'"
	if clientGlobals[name] {
		p.when = onlyMethods
	}
	if c.needed != e {
		p.warning, text = diag.UnknownName, text+" is nil"
	}
	c.add(p, rootName(e), e.Line(), text+hint)
}

// ownHint suggests self.name or self:name() if the method's object has such a member.
func (c *checker) ownHint(name string) string {
	o := c.class(c.fn.within().object)
	switch {
	case o == nil:
		return ""
	case name == "self":
		return "; define the method with a colon, or make self its first parameter"
	case o.methods[name] != 0:
		return "; write self:" + name + "(...)"
	case o.fields[name]:
		return "; write self." + name
	}
	return ""
}

func (c *checker) attr(e *ast.AttrGetExpr) {
	id, isName := e.Object.(*ast.IdentExpr)
	k, isField := e.Key.(*ast.StringExpr)
	if !isName || !isField || c.find(id.Value) != nil || c.objects[id.Value] != nil {
		c.operand(e.Object)
		o, kind := c.receiver(e.Object)
		isMember := o != nil && isField
		if isMember && (kind != command.Local || (k.Value != "replicated" && k.Value != "query")) {
			c.markRecognized(o)
		}
		if isField {
			c.note(k.Value, k.Line())
			c.referToMember(e.Object, k.Value, k.Line(), nil)
		} else {
			c.expr(e.Key)
		}
		return
	}
	full := id.Value + "." + k.Value
	isLib, has := luafsm.IsLibrary(id.Value, k.Value)
	has = has || (id.Value == "_G" && luafsm.IsGlobal(k.Value))
	hint := missing(full)
	if hint == "" && !isLib { // the whole table may be unavailable
		hint = missing(id.Value)
	}
	if full == "_G.pcall" || full == "_G.xpcall" { // see replicatedPcalls
		c.refer(&c.reaching, reference{object: k.Value, line: k.Line(), applied: c.applied == e})
	}
	if (!isLib && hint == "") || has {
		c.operand(e.Object)
		c.note(k.Value, k.Line())
		if version := c.lacks(full); version > 0 && !c.probed[full] { // a pcall would hide the failure
			c.report(id.Value, id.Line(), "%s", command.NeedsUpgrade(full, version))
		}
		return
	}
	c.note(id.Value, id.Line())
	c.note(k.Value, k.Line())
	if hint != "" {
		c.absent(e, id.Value, full, id.Line(), hint)
	} else {
		c.reportUnknown(e, full, "")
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
	c.reportIf(onlyMethods, name, line, "%s", hint)
}

// laterStrings has advice for the string functions of Lua 5.3, which neither runtime has.
var laterStrings = map[string]string{
	"string.pack":   "use string.char",
	"string.unpack": "use string.byte",
}
