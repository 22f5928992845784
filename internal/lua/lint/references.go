package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A reference is a use of a global name, or of a member of an object.
type reference struct {
	fn      *checkedFunc
	object  string
	member  string // empty for the name itself
	line    int
	nth     int    // which occurrence on the line
	async   bool   // the member is reached through object.async
	watched bool   // the member is named as a live query
	at      string // the identifier that gives the position, if it is neither the member nor the object

	prototype   bool // the object is named as the prototype of a new instance
	alternative bool // see noteAlternatives

	// The other fields are set only if the member is called, directly or by pcall.
	called     bool
	args       int  // the number of arguments that are written
	counted    bool // exactly that many are passed
	least      int  // see leastArguments
	passesSelf bool // the object is passed explicitly
	indirect   bool // the object is passed explicitly, or the last argument is a call
}

// forbidden explains why the calling rules forbid this use of r's member, if it is a method
// of the given kind. It returns "" if they don't.
func (r reference) forbidden(kind command.MethodKind, used methodUse) string {
	if r.watched && kind != 0 && kind != command.QueryOnly {
		return r.object + ":" + r.member + " is not a query, so it can't be watched"
	}
	o := &checked{name: r.object, methods: map[string]command.MethodKind{r.member: kind}}
	if from, _ := r.fn.context(); from != 0 && !r.fn.inHelper() {
		return wrongCall(from, o, r.member)
	}
	return wrongUse(helperCall{fn: r.fn, object: o, method: r.member}, used)
}

func (c *checker) refer(object, member string, line int) {
	if !c.dry {
		c.reaching = append(c.reaching, reference{fn: c.fn, object: object, member: member, line: line, nth: c.occurrence(cmp.Or(member, object), line)})
	}
}

func (c *checker) referToMember(receiver ast.Expr, member string, line int) {
	receiver, async := c.withoutAsync(receiver)
	if p := c.placeOf(receiver); p.root && p.object != nil && !c.dry {
		c.refer(p.object.name, member, line)
		c.reaching[len(c.reaching)-1].async = async
	}
}

// noteUntracked records a method call whose receiver is not known to be a particular object.
func (c *checker) noteUntracked(e *ast.FuncCallExpr) {
	if receiver, _ := c.withoutAsync(e.Receiver); !c.dry && !c.placeOf(receiver).root {
		c.untracked = append(c.untracked, reference{fn: c.fn, member: e.Method, line: e.Line(), nth: c.occurrence(e.Method, e.Line())})
	}
}

// withoutAsync returns the object and true if e is object.async, and otherwise e and false.
// In replicated code, async is an ordinary field.
func (c *checker) withoutAsync(e ast.Expr) (ast.Expr, bool) {
	if c.inMachine() {
		return e, false
	}
	return c.asyncOf(e)
}

// asyncOf is like withoutAsync, in any kind of code.
func (c *checker) asyncOf(e ast.Expr) (ast.Expr, bool) {
	if field, ok := e.(*ast.AttrGetExpr); ok && !c.fields["async"] && c.placeOf(field.Object).root {
		if k, named := field.Key.(*ast.StringExpr); named && k.Value == "async" {
			return field.Object, true
		}
	}
	return e, false
}

func (r reference) finding(src *luafsm.Source, text string) luafsm.Finding {
	return luafsm.Finding{File: src.Name, Line: r.line, Col: src.Column(cmp.Or(r.at, r.member, r.object), r.line, r.nth), Text: text}
}

// Users returns the first use of an object's name in each script that does not define it.
func Users(scripts []command.Script, object string) (out []luafsm.Finding) {
	for _, s := range scripts {
		if !strings.Contains(s.Source, object) {
			continue
		}
		src, f := luafsm.Parse(s)
		if f != nil {
			continue
		}
		c := checkAmong(src, nil)
		for _, r := range c.reaching {
			if r.object == object && c.objects[object] == nil {
				out = append(out, r.finding(src, "uses "+object))
				break
			}
		}
	}
	return out
}

// Globals returns the sorted global names that a script uses, which include the objects of other scripts.
func Globals(s command.Script) (names []string) {
	if src, f := luafsm.Parse(s); f == nil {
		for _, r := range checkAmong(src, nil).reaching {
			names = append(names, r.object)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// DropWarnings returns a warning for each script that would still use an object after it is
// dropped.
func DropWarnings(scripts []command.Script, object string) (warnings []string) {
	for _, use := range Users(scripts, object) {
		warnings = append(warnings, fmt.Sprintf("this drop leaves a broken call: %s:%d:%d: %s", use.File, use.Line, use.Col, use.Text))
	}
	return warnings
}
