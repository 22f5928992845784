package lint

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// This file finds the changes that client code makes to a script's top-level variables. Each client
// has its own, so the methods that the cluster runs never see those changes.

// A topAccess is a function's use of a top-level variable.
type topAccess struct {
	fn       *checkedFunc
	variable *local
	field    string // empty for the whole value, or a computed key
	at       luafsm.Finding
}

// topAccessOf returns the access that the path e makes, if it starts at a top-level variable that holds data.
func (c *checker) topAccessOf(e ast.Expr) (topAccess, bool) {
	l := c.find(rootName(e))
	if c.dry || c.fn.chunk || l == nil || !l.fn.chunk || l.object != nil || l.methodsOf != nil {
		return topAccess{}, false
	}
	a := topAccess{fn: c.fn, variable: l}
	for step, ok := e.(*ast.AttrGetExpr); ok; step, ok = step.Object.(*ast.AttrGetExpr) {
		a.field = ""
		if k, named := step.Key.(*ast.StringExpr); named {
			a.field = k.Value
		}
	}
	return a, true
}

// noteTopRead records a use of the variable e.
func (c *checker) noteTopRead(e *ast.IdentExpr) {
	var path ast.Expr = e
	if c.accessed != nil && c.accessed.Object == path {
		path = c.accessed
	}
	// A module that is used whole, as in log:info(), probably doesn't depend on the changed field.
	if a, ok := c.topAccessOf(path); ok && (a.field != "" || a.variable.imported.script == "") {
		c.topReads = append(c.topReads, a)
	}
}

// noteTopWrite records an assignment to the path e, or a change of the table there.
func (c *checker) noteTopWrite(e ast.Expr) {
	if a, ok := c.topAccessOf(e); ok {
		a.at = c.spot(a.variable.name, e.Line())
		c.topWrites = append(c.topWrites, a)
	}
}

// checkTopLevel warns of each change by a local method that another kind of method seems to rely on.
func (c *checker) checkTopLevel(used methodUse) {
	readers := map[*local][]topAccess{}
	for _, r := range c.topReads {
		if used[r.fn][command.QueryOnly] != "" || used[r.fn][command.Replicated] != "" {
			readers[r.variable] = append(readers[r.variable], r)
		}
	}
	for _, w := range c.topWrites {
		if len(used[w.fn]) != 1 || used[w.fn][command.Local] == "" || len(c.ignored) > findingsMax {
			continue
		}
		reads := readers[w.variable]
		if i := slices.IndexFunc(reads, func(r topAccess) bool { return r.field == w.field || r.field == "" || w.field == "" }); i >= 0 {
			reader := cmp.Or(used[reads[i].fn][command.QueryOnly], used[reads[i].fn][command.Replicated])
			w.at.Text = fmt.Sprintf("this changes '%s' only in the client, so %s never sees it; keep data in self, and change it in a replicated method", w.variable.name, reader)
			c.ignored = append(c.ignored, w.at)
		}
	}
}
