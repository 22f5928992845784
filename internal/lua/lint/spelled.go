package lint

import (
	"regexp"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

// This file finds the objects that client code names in a string, or as a field of _G.

// watchTarget matches the start of a path or a query, and captures the object and its field or query.
var watchTarget = regexp.MustCompile(`^([A-Za-z_]\w*)(?:$|\[|\.(\w*)|:(\w+)\s*\()`)

// referInArguments records the object that a call of watch or object names in a string.
func (c *checker) referInArguments(e *ast.FuncCallExpr) {
	if c.dry || c.fn.chunk || len(e.Args) == 0 {
		return
	}
	switch name := strings.TrimPrefix(c.builtinName(e.Func), "_G."); {
	case name == "object" && len(e.Args) > 1:
		n := len(c.reaching)
		c.referInString(e.Args[1], e)
		if len(c.reaching) > n {
			c.reaching[n].prototype = true
		}
	case name == "watch":
		c.referInString(e.Args[0], e)
		if options, ok := e.Args[0].(*ast.TableExpr); ok {
			c.referInOptions(options, e)
		}
	}
}

// referInOptions records what the options of a watch refer to. If they have an object, the query
// and the path are relative to it.
func (c *checker) referInOptions(options *ast.TableExpr, call *ast.FuncCallExpr) {
	given := map[string]ast.Expr{}
	for _, f := range options.Fields {
		if k, ok := f.Key.(*ast.StringExpr); ok {
			given[k.Value] = f.Value
		}
	}
	for _, option := range []string{"object", "path", "query"} {
		c.referInString(given[option], call)
	}
	var object string
	if name, ok := given["object"].(*ast.StringExpr); ok {
		object = name.Value
	} else if p := c.placeOf(given["object"]); p.root && p.object != nil {
		object = p.object.name
	} else {
		return
	}
	if query, ok := given["query"].(*ast.StringExpr); ok && !strings.Contains(query.Value, ":") {
		c.referInString(&ast.StringExpr{Value: object + ":" + query.Value + "()"}, call)
	}
	if path, ok := given["path"].(*ast.TableExpr); ok && len(path.Fields) > 0 {
		if field, ok := path.Fields[0].Value.(*ast.StringExpr); ok {
			c.referInString(&ast.StringExpr{Value: object + "." + field.Value}, call)
		}
	}
}

// checkOwnQuery warns if r watches something that is no query on one of the script's own objects.
func (c *checker) checkOwnQuery(r reference) {
	o := c.class(c.objects[r.object])
	if o == nil || o.script != c.src.Name || !o.complete() {
		return
	}
	kind, exists := o.methods[r.member]
	if !exists {
		c.ignored = append(c.ignored, r.finding(c.src, r.object+" has no method '"+r.member+"'"))
	} else if kind != 0 && kind != command.QueryOnly {
		c.ignored = append(c.ignored, r.finding(c.src, r.forbidden(kind, nil)))
	}
}

// referInString records what a string refers to, at the position of the call that receives it.
func (c *checker) referInString(e ast.Expr, call *ast.FuncCallExpr) {
	text, whole := c.startOfString(e)
	m := watchTarget.FindStringSubmatch(text)
	if m == nil {
		return
	}
	r := reference{fn: c.fn, object: m[1], member: m[2] + m[3], watched: m[3] != "", at: rootName(call.Func), line: call.Func.Line()}
	r.nth = c.occurrence(r.at, r.line)
	if rest := text[len(m[0]):]; !whole && !r.watched && (rest == "" || rest[0] == '%') { // the last name may continue
		if m[0] == r.object {
			return
		}
		r.member = ""
	}
	if r.watched {
		c.checkOwnQuery(r)
	}
	c.reaching = append(c.reaching, r)
}

// startOfString returns the literal with which the string e begins, or the format that produces
// it. It also reports whether that is the whole string.
func (c *checker) startOfString(e ast.Expr) (text string, whole bool) {
	switch e := e.(type) {
	case *ast.StringExpr:
		return e.Value, true
	case *ast.StringConcatOpExpr:
		text, _ = c.startOfString(e.Lhs)
	case *ast.FuncCallExpr:
		if e.Method == "format" {
			text, _ = c.startOfString(e.Receiver)
		} else if c.builtinName(e.Func) == "string.format" && len(e.Args) > 0 {
			text, _ = c.startOfString(e.Args[0])
		}
	}
	return text, false
}

// referThroughGlobals records _G.name as a use of that name. The walk must have just passed e.
func (c *checker) referThroughGlobals(e *ast.AttrGetExpr) {
	id, isName := e.Object.(*ast.IdentExpr)
	if k, named := e.Key.(*ast.StringExpr); named && isName && id.Value == "_G" && c.find("_G") == nil && !c.dry {
		c.reaching = append(c.reaching, reference{fn: c.fn, object: k.Value, at: "_G", line: id.Line(), nth: c.occurrence("_G", id.Line())})
	}
}
