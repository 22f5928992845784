// Package lint finds likely mistakes in scripts before they run. It is used by "syncsh
// check", by the leader's dry run of a deploy, and by editors. It tracks names, self,
// objects, and the variables that are derived from them and never reassigned. It accepts
// any code that it cannot track.
//
// Correctness does not depend on this package. Replicas never run it, so improving it
// cannot change the state. Everything forbidden in replicated code also fails at load or
// run time.
package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/textfile"
	"github.com/syncsh/syncsh/luafsm"
)

// Check reports likely mistakes in scripts that are deployed together. If the scripts use
// an object that they do not define, Check calls known to ask whether the cluster already
// has it. The known function may be nil.
func Check(scripts []command.Script, known func(object string) bool) (out []luafsm.Finding) {
	if known == nil {
		known = func(string) bool { return false }
	}
	var all []*checker
	objects, fields := map[string]*checked{}, map[string]bool{}
	for _, s := range scripts {
		src, f := parse(s)
		if f != nil {
			out = append(out, *f)
			continue
		}
		c := &checker{src: src, objects: objects, fields: fields, known: known, assigned: map[int]bool{}}
		c.collect()
		all = append(all, c)
	}
	for _, c := range all {
		c.run()
		if len(c.findings) == 0 { // look for errors that only the compiler finds
			if f := c.src.Compile(); f != nil {
				c.findings = append(c.findings, *f)
			}
		}
		out = append(out, c.findings...)
	}
	slices.SortStableFunc(out, func(a, b luafsm.Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Col, b.Col))
	})
	out = slices.Compact(out)
	return out[:min(len(out), findingsMax)]
}

func parse(s command.Script) (*luafsm.Source, *luafsm.Finding) {
	if why := luafsm.BadScriptName(s.Name); why != "" {
		return nil, &luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: "the script name " + why + "; rename the file"}
	}
	if _, err := textfile.Clean([]byte(s.Source)); err != nil {
		return nil, &luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: err.Error()}
	}
	return luafsm.Parse(s)
}

// checked is an object that the scripts define.
type checked struct {
	name      string
	script    string // the first that defines it
	prototype string
	methods   map[string]command.MethodKind
	fields    map[string]bool // fields of self that are assigned
	options   map[string]ast.Expr
	// These counters show whether all of the object's methods are known:
	//
	//   - made counts the object() calls that define the object.
	//   - held counts those calls whose result is stored in a variable.
	//   - other counts unrecognised uses of those variables, which may add methods.
	made, held, other int
}

// complete reports whether all of o's methods are known.
func (o *checked) complete() bool { return o.made == o.held && o.other == 0 }

type local struct {
	name   string
	n      int          // unique within the script
	fn     *checkedFunc // the declaring function
	object *checked     // set if the variable holds an object definition
	body   *checkedFunc // set if the variable holds a local function
	holds  statePlace   // set if the variable is self or is derived from the state
	// keeps is true if the script's top level stored a stateful iterator in the variable.
	keeps bool
	// builtin is set if the variable holds a built-in function or library; see builtinName.
	builtin string
	// These are set if the variable holds X.replicated or X.query:
	methodsOf *checked
	kind      command.MethodKind
}

// A checkedFunc is a function in the script, or the top-level chunk.
type checkedFunc struct {
	outer  *checkedFunc
	method command.MethodKind // 0 for a helper or the chunk
	name   string             // the method's name
	of     string             // the variable that the method is defined on
	object *checked
	chunk  bool
	// literal is true for a function expression, as opposed to a function statement.
	literal bool
	inner   []*checkedFunc // nested functions
}

func (f *checkedFunc) title() string { return f.object.name + ":" + f.name }

// context returns the kind and object of the enclosing method.
func (f *checkedFunc) context() (command.MethodKind, *checked) {
	m := f.within()
	return m.method, m.object
}

// within returns the innermost method that is f or encloses f. If there is none, it returns
// an empty checkedFunc.
func (f *checkedFunc) within() *checkedFunc {
	for ; f != nil; f = f.outer {
		if f.method != 0 {
			return f
		}
	}
	return &checkedFunc{}
}

// A pending finding is reported only if its function runs in the state machine.
type pending struct {
	fn *checkedFunc
	f  luafsm.Finding
	// These flags select where the finding applies:
	//
	//   - loading: the finding does not apply in functions that run only at load time.
	//   - client: it also applies in client code.
	//   - runs: it applies only in the top-level chunk and in functions that a method uses.
	loading, client, runs bool
}

type checker struct {
	src      *luafsm.Source
	objects  map[string]*checked
	known    func(object string) bool
	fn       *checkedFunc
	vars     []*local // in scope, innermost last
	declared int
	assigned map[int]bool    // numbers of the variables that are reassigned
	fields   map[string]bool // field names that any script assigns
	pending  []pending
	calls    []helperCall
	effects  []helperCall                     // calls to emit, after and cancel
	refs     map[*checkedFunc]map[*local]bool // the local functions that each function refers to
	methods  []*checkedFunc
	helpers  []*checkedFunc // local functions, ordered by where they end
	findings []luafsm.Finding
	ignored  []luafsm.Finding   // the warnings for Arguments
	callees  map[callee]defined // for Arguments: the methods of all the scripts
	requires []Require
	reaching []reference // uses of globals, and of the members of objects
	defined  []defined
	seen     map[string]int  // occurrences of each identifier per line, for finding columns
	dry      bool            // first pass: only collect definitions
	applied  ast.Expr        // the callee of the innermost call
	looked   map[string]bool // unavailable names that the script has tested for, keyed by their hint
}

const findingsMax = 100

const (
	kindInit    = command.MethodKind(100)
	kindMigrate = command.MethodKind(101)
)

func (c *checker) collect() {
	c.dry = true
	c.walk()
	c.dry = false
}

func (c *checker) walk() {
	c.fn = &checkedFunc{chunk: true}
	c.vars, c.declared, c.seen, c.looked = nil, 0, map[string]int{}, map[string]bool{}
	c.methods, c.helpers, c.refs = nil, nil, map[*checkedFunc]map[*local]bool{}
	c.block(c.src.Chunk)
}

func (c *checker) run() {
	c.walk()
	used := c.methodUse()
	c.checkHelpers(used)
	client, chunk := c.clientOnly(), c.chunkOnly()
	for _, p := range c.pending {
		if (!client[p.fn] || p.client) && !(p.loading && p.fn.runsAtLoad(chunk)) && !(p.runs && !p.fn.chunk && used[p.fn] == nil) {
			c.findings = append(c.findings, p.f)
		}
	}
}

// chunkOnly returns the helper functions that are referenced only by the top-level chunk
// and by other such helpers. If a method obtains one of them indirectly, the state machine
// detects the reference when it loads the script.
func (c *checker) chunkOnly() map[*checkedFunc]bool {
	return c.namedBy(func(f, h *checkedFunc, out map[*checkedFunc]bool) bool { return f == h || f.runsAtLoad(out) })
}

// runsAtLoad reports whether f appears to run only while the script loads. That holds for
// the chunk, for the helpers in chunkOnly, and for function expressions in either, such as
// the argument of pcall.
func (f *checkedFunc) runsAtLoad(chunkOnly map[*checkedFunc]bool) bool {
	return f.chunk || chunkOnly[f] || f.literal && f.outer.runsAtLoad(chunkOnly)
}

// clientOnly returns the helpers used only by local methods and by other such helpers. They
// never run in the state machine.
func (c *checker) clientOnly() map[*checkedFunc]bool {
	out := c.namedBy(c.atClient)
	for _, p := range c.pending {
		if p.fn != nil && c.atClient(p.fn, nil, out) {
			out[p.fn] = true
		}
	}
	return out
}

// namedBy returns the helpers h such that allowed is true for every function f that refers
// to h. Since allowed may consult the result, namedBy iterates to a fixed point.
func (c *checker) namedBy(allowed func(f, h *checkedFunc, out map[*checkedFunc]bool) bool) map[*checkedFunc]bool {
	out := map[*checkedFunc]bool{}
	used := c.users()
	for changed := true; changed; {
		changed = false
		for _, h := range slices.Backward(c.helpers) { // a helper's users usually come after it
			by := used[h]
			if out[h] || by == nil || slices.ContainsFunc(by, func(f *checkedFunc) bool { return !allowed(f, h, out) }) {
				continue
			}
			out[h], changed = true, true
		}
	}
	return out
}

func (c *checker) users() map[*checkedFunc][]*checkedFunc {
	used := map[*checkedFunc][]*checkedFunc{}
	for by, names := range c.refs {
		for l := range names {
			used[l.body] = append(used[l.body], by)
		}
	}
	return used
}

// atClient reports whether f, or an enclosing function, runs only on clients. The self
// argument is the helper being classified. It counts as client-only, so that recursion does
// not disqualify it.
func (c *checker) atClient(f, self *checkedFunc, out map[*checkedFunc]bool) bool {
	for ; f != nil; f = f.outer {
		if f.method == command.Local || out[f] || f == self {
			return true
		}
	}
	return false
}

// report adds a finding at the last occurrence of name that note recorded on the line.
func (c *checker) report(name string, line int, format string, args ...any) {
	if !c.dry {
		f := c.spot(name, line)
		f.Text = fmt.Sprintf(format, args...)
		c.pending = append(c.pending, pending{fn: c.fn, f: f})
	}
}

// reportAtClients is like report, for a finding that also applies to client code.
func (c *checker) reportAtClients(name string, line int, format string, args ...any) {
	c.report(name, line, format, args...)
	if !c.dry {
		c.pending[len(c.pending)-1].client = true
	}
}

// note counts an occurrence of an identifier, so that report can find its column.
func (c *checker) note(name string, line int) { c.seen[fmt.Sprintf("%d %s", line, name)]++ }

func (c *checker) find(name string) *local {
	for i := len(c.vars) - 1; i >= 0; i-- {
		if c.vars[i].name == name {
			return c.vars[i]
		}
	}
	return nil
}

func (c *checker) declare(name string, line int) *local {
	if line > 0 {
		c.note(name, line)
	}
	c.declared++
	l := &local{name: name, n: c.declared, fn: c.fn}
	c.vars = append(c.vars, l)
	return l
}

func (c *checker) block(list []ast.Stmt) {
	n := len(c.vars)
	for _, s := range list {
		c.stmt(s)
	}
	c.vars = c.vars[:n]
}

func (c *checker) stmt(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		for i, e := range s.Lhs {
			var v ast.Expr
			if i < len(s.Rhs) {
				v = s.Rhs[i]
			}
			c.assign(e, v)
		}
		c.exprs(s.Rhs)
	case *ast.LocalAssignStmt:
		c.localAssign(s)
	case *ast.FuncCallStmt:
		c.expr(s.Expr)
	case *ast.DoBlockStmt:
		c.block(s.Stmts)
	case *ast.WhileStmt:
		c.expr(s.Condition)
		c.block(s.Stmts)
	case *ast.RepeatStmt:
		n := len(c.vars)
		for _, s := range s.Stmts {
			c.stmt(s)
		}
		c.expr(s.Condition)
		c.vars = c.vars[:n]
	case *ast.IfStmt:
		c.expr(s.Condition)
		c.block(s.Then)
		c.block(s.Else)
	case *ast.NumberForStmt:
		c.note(s.Name, s.Line())
		c.expr(s.Init)
		c.expr(s.Limit)
		if s.Step != nil {
			c.expr(s.Step)
		}
		n := len(c.vars)
		c.declare(s.Name, 0)
		c.block(s.Stmts)
		c.vars = c.vars[:n]
	case *ast.GenericForStmt:
		for _, v := range s.Names {
			c.note(v, s.Line())
		}
		c.exprs(s.Exprs)
		part := c.visits(s.Exprs)
		n := len(c.vars)
		for i, v := range s.Names {
			if l := c.declare(v, 0); i == 1 {
				l.holds = part
			}
		}
		c.block(s.Stmts)
		c.vars = c.vars[:n]
	case *ast.FuncDefStmt:
		c.funcDef(s)
	case *ast.ReturnStmt:
		c.exprs(s.Exprs)
	}
}

func (c *checker) localAssign(s *ast.LocalAssignStmt) {
	if luacode.IsLocalFunction(s) {
		l := c.declare(s.Names[0], s.Line())
		l.body = &checkedFunc{}
		c.define(nil, 0, s.Names[0], s.Exprs[0], false)
		c.function(s.Exprs[0].(*ast.FunctionExpr), l.body, false)
		c.helpers = append(c.helpers, l.body)
		return
	}
	for _, n := range s.Names {
		c.note(n, s.Line())
	}
	c.exprs(s.Exprs)
	held := make([]statePlace, len(s.Names)) // resolve first: the new names may shadow those in the expressions
	builtins := make([]string, len(s.Names))
	for i := range min(len(s.Names), len(s.Exprs)) {
		builtins[i] = c.builtinName(s.Exprs[i])
		held[i] = c.placeOf(s.Exprs[i])
	}
	for i, n := range s.Names {
		l := c.declare(n, 0)
		l.holds = held[i]
		l.builtin = builtins[i]
		if i < len(s.Exprs) {
			l.methodsOf, l.kind = c.receiver(s.Exprs[i])
			if call, ok := s.Exprs[i].(*ast.FuncCallExpr); ok {
				dry := c.dry
				c.dry = true // any problems were already reported with the call
				l.object = c.definition(call)
				c.dry = dry
				if l.object != nil && dry {
					l.object.held++
				}
				l.keeps = i == 0 && c.fn.chunk && c.makesIterator(call)
			}
		}
	}
}

// definition returns the object that a call to object() defines, or nil.
func (c *checker) definition(call *ast.FuncCallExpr) *checked {
	f, ok := call.Func.(*ast.IdentExpr)
	if !ok || f.Value != "object" || c.find("object") != nil {
		return nil
	}
	var name *ast.StringExpr
	if len(call.Args) > 0 {
		name, _ = call.Args[0].(*ast.StringExpr)
	}
	if name == nil && len(call.Args) == 1 && !c.fn.chunk { // object(self)
		return nil
	} else if name == nil {
		c.report("object", call.Line(), "object: the name must be a string")
		return nil
	}
	if why := luafsm.BadName(name.Value); why != "" {
		c.report("object", call.Line(), "object: %s", why)
	}
	if !c.fn.chunk {
		c.report("object", call.Line(), "object: objects are defined when the script is loaded, not by methods")
	}
	o := c.objects[name.Value]
	if o == nil {
		o = &checked{name: name.Value, script: c.src.Name, methods: map[string]command.MethodKind{}, fields: map[string]bool{}, options: map[string]ast.Expr{}}
		c.objects[name.Value] = o
	}
	if len(call.Args) < 2 {
		return o
	}
	switch a := call.Args[1].(type) {
	case *ast.StringExpr:
		o.prototype = a.Value
		if !c.dry && c.objects[a.Value] == nil && !c.known(a.Value) {
			c.report("object", call.Line(), "object %s: no script defines %s", o.name, a.Value)
		}
	case *ast.TableExpr:
		given := map[string]bool{}
		for _, f := range a.Fields {
			k, ok := f.Key.(*ast.StringExpr)
			if ok {
				if given[k.Value] {
					c.ignore("object", call.Line(), fmt.Sprintf("object %s: option '%s' is given twice; only the last value counts", o.name, k.Value))
				}
				given[k.Value] = true
				o.options[k.Value] = f.Value
			}
			switch {
			case !ok:
				c.report("object", call.Line(), "object %s: options must be named, as in {version = 2}", o.name)
			case k.Value == "stepwise", k.Value == "strict":
			case k.Value != "version":
				c.note(k.Value, k.Line())
				c.report(k.Value, k.Line(), "object %s: unknown option '%s'", o.name, k.Value)
			case !wholeVersion(f.Value):
				c.report("object", call.Line(), "object %s: version must be a positive integer", o.name)
			}
		}
	default:
		c.report("object", call.Line(), "object %s: the second argument must be an options table, such as {version = 2}, or the name of another object", o.name)
	}
	return o
}

func wholeVersion(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.NumberExpr:
		f, ok := lualib.ParseNumber(e.Value)
		n, whole := lualib.Integer(f)
		return ok && whole && n >= 1
	case *ast.StringExpr, *ast.TableExpr, *ast.FunctionExpr, *ast.NilExpr, *ast.TrueExpr, *ast.FalseExpr:
		return false
	}
	return true // not known until the script is loaded
}

func (c *checker) funcDef(s *ast.FuncDefStmt) {
	if s.Name.Func != nil {
		if id, ok := s.Name.Func.(*ast.IdentExpr); ok {
			c.assign(id, s.Func)
			c.function(s.Func, &checkedFunc{}, false)
			return
		}
		a := s.Name.Func.(*ast.AttrGetExpr)
		c.expr(a)
		k := a.Key.(*ast.StringExpr)
		if o, kind := c.receiver(a.Object); o != nil {
			c.report(k.Value, k.Line(), "write function %s:%s(...), with a colon, so that the method receives self", luacode.Path(a.Object), k.Value)
			c.function(s.Func, &checkedFunc{method: kind, object: o, name: k.Value, of: rootName(a)}, false)
			return
		}
		c.ofObject(a.Object, k.Value)
		c.change(a, s.Func)
		c.function(s.Func, &checkedFunc{}, false)
		return
	}
	c.expr(s.Name.Receiver)
	c.ofObject(s.Name.Receiver, s.Name.Method)
	c.note(s.Name.Method, s.Line())
	o, kind := c.receiver(s.Name.Receiver)
	if o == nil {
		key := &ast.StringExpr{Value: s.Name.Method}
		key.SetLine(s.Line())
		c.change(&ast.AttrGetExpr{Object: s.Name.Receiver, Key: key}, nil)
		o, kind = c.shorthand(s.Name.Receiver)
		c.define(o, kind, s.Name.Method, s.Func, true)
		c.function(s.Func, &checkedFunc{}, true)
		return
	}
	c.understood(o)
	name, of := s.Name.Method, rootName(s.Name.Receiver)
	c.define(o, kind, name, s.Func, true)
	switch {
	case kind == 0:
		c.report(name, s.Line(), "a method must be defined as %s:m, %s.replicated:m or %s.query:m", of, of, of)
	case kind == command.Local && name == "init":
		kind = kindInit
	case kind == command.Local && name == "migrate":
		kind = kindMigrate
	case c.dry:
		if _, twice := o.methods[name]; twice {
			o.methods[name] = 0
		} else {
			o.methods[name] = kind
		}
	case o.methods[name] == 0:
		c.report(name, s.Line(), "%s:%s is defined twice", o.name, name)
	}
	c.function(s.Func, &checkedFunc{method: kind, object: o, name: name, of: of}, true)
}

// ofObject reports a method that is defined on the object's name (stock) instead of on the
// variable that holds its definition (Stock).
func (c *checker) ofObject(receiver ast.Expr, method string) {
	name := rootName(receiver)
	o := c.class(c.objects[name])
	if c.dry || !c.fn.chunk || o == nil || c.find(name) != nil {
		return
	}
	for _, l := range c.vars {
		if l.object == o {
			path := l.name + strings.TrimPrefix(luacode.Path(receiver), name)
			c.report(name, receiver.Line(), "write function %s:%s(...): %s is the variable that defines object %s", path, method, l.name, name)
			return
		}
	}
	c.report(name, receiver.Line(), "cannot add methods to %s without its definition; write local X = object \"%s\" and function X:%s(...)", name, o.name, method)
}

// receiver returns the object and method kind denoted by X, X.replicated or X.query.
func (c *checker) receiver(e ast.Expr) (*checked, command.MethodKind) {
	switch e := e.(type) {
	case *ast.IdentExpr:
		if l := c.find(e.Value); l != nil && l.object != nil {
			return l.object, command.Local
		}
	case *ast.AttrGetExpr:
		id, ok1 := e.Object.(*ast.IdentExpr)
		k, ok2 := e.Key.(*ast.StringExpr)
		if !ok1 || !ok2 {
			return nil, 0
		}
		l := c.find(id.Value)
		if l == nil || l.object == nil {
			return nil, 0
		}
		switch k.Value {
		case "replicated":
			return l.object, command.Replicated
		case "query":
			return l.object, command.QueryOnly
		}
		return l.object, 0
	}
	return nil, 0
}

// function checks the body of f and records its details in inner. The self argument is true
// if f is defined with a colon.
func (c *checker) function(f *ast.FunctionExpr, inner *checkedFunc, self bool) {
	inner.outer = c.fn
	c.fn.inner = append(c.fn.inner, inner)
	if inner.method != 0 {
		c.methods = append(c.methods, inner)
	}
	c.fn = inner
	n := len(c.vars)
	if self {
		if l := c.declare("self", 0); inner.method != 0 {
			l.holds = statePlace{object: inner.object, root: true}
		}
	}
	for _, p := range f.ParList.Names {
		c.declare(p, f.Line())
	}
	c.block(f.Stmts)
	c.vars = c.vars[:n]
	c.fn = inner.outer
}

// assign checks the assignment target e. The value is nil if the right-hand side has no
// expression for this target.
func (c *checker) assign(e, value ast.Expr) {
	id, ok := e.(*ast.IdentExpr)
	if !ok {
		c.expr(e)
		c.change(e, value)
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
		c.report(id.Value, id.Line(), "assignment to top-level variable '%s'; keep data in self", id.Value)
		if !c.dry {
			c.pending[len(c.pending)-1].loading = true
		}
	}
}

func (c *checker) exprs(l []ast.Expr) {
	for _, e := range l {
		c.expr(e)
	}
}

func (c *checker) expr(e ast.Expr) {
	switch e := e.(type) {
	case *ast.IdentExpr:
		c.use(e)
	case *ast.AttrGetExpr:
		c.attr(e)
	case *ast.TableExpr:
		for _, f := range e.Fields {
			if k, ok := f.Key.(*ast.StringExpr); ok {
				c.note(k.Value, k.Line())
			} else if f.Key != nil {
				c.expr(f.Key)
			}
			c.expr(f.Value)
		}
	case *ast.FuncCallExpr:
		c.call(e)
	case *ast.LogicalOpExpr:
		c.expr(e.Lhs)
		c.expr(e.Rhs)
	case *ast.RelationalOpExpr:
		c.expr(e.Lhs)
		c.expr(e.Rhs)
	case *ast.StringConcatOpExpr:
		c.expr(e.Lhs)
		c.expr(e.Rhs)
	case *ast.ArithmeticOpExpr:
		c.expr(e.Lhs)
		c.expr(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		c.expr(e.Expr)
	case *ast.UnaryNotOpExpr:
		c.expr(e.Expr)
	case *ast.UnaryLenOpExpr:
		c.expr(e.Expr)
	case *ast.FunctionExpr:
		c.function(e, &checkedFunc{literal: true}, false)
	}
}

func (c *checker) use(e *ast.IdentExpr) {
	c.note(e.Value, e.Line())
	if l := c.find(e.Value); l != nil {
		if l.object != nil && c.dry {
			l.object.other++
		}
		if l.keeps && !c.fn.chunk {
			c.report(e.Value, e.Line(), "'%s' is an iterator created when the script was loaded, so it would keep its position between calls; call gmatch in the method", e.Value)
		}
		if l.body != nil {
			if c.refs[c.fn] == nil {
				c.refs[c.fn] = map[*local]bool{}
			}
			c.refs[c.fn][l] = true
		}
		return
	}
	c.refer(e.Value, "", e.Line())
	if luafsm.IsGlobal(e.Value) || c.objects[e.Value] != nil || c.known(e.Value) || c.forLocalMethods(e.Value) {
		return
	}
	if hint := missing(e.Value); hint != "" {
		c.absent(e, e.Value, e.Line(), hint)
		return
	}
	c.report(e.Value, e.Line(), "unknown name '%s'%s", e.Value, cmp.Or(c.ownHint(e.Value), luacode.NameHint(e.Value)))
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
	id, isName := e.Object.(*ast.IdentExpr)
	k, isField := e.Key.(*ast.StringExpr)
	if !isName || !isField || c.find(id.Value) != nil || c.objects[id.Value] != nil {
		c.expr(e.Object)
		if o, kind := c.receiver(e.Object); o != nil && isField && (kind != command.Local || k.Value != "replicated" && k.Value != "query") {
			c.understood(o)
		}
		if isField {
			c.note(k.Value, k.Line())
			c.referToMember(e.Object, k.Value, k.Line())
		} else {
			c.expr(e.Key)
		}
		return
	}
	full := id.Value + "." + k.Value
	isLib, has := luafsm.IsLibrary(id.Value, k.Value)
	has = has || id.Value == "_G" && luafsm.IsGlobal(k.Value)
	hint := luafsm.Missing(full)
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
		c.absent(e, id.Value, id.Line(), hint)
	} else {
		c.report(id.Value, id.Line(), "unknown name '%s'", full)
	}
}

// absent checks a use of a standard Lua name that is nil in replicated code. Portable
// libraries test whether such a name exists before they call it. A call is therefore
// reported only if no test precedes it and the calling code is known to be used.
func (c *checker) absent(e ast.Expr, name string, line int, hint string) {
	if c.applied != e {
		c.looked[hint] = true
	}
	if c.looked[hint] || c.dry {
		return
	}
	c.report(name, line, "%s", hint)
	c.pending[len(c.pending)-1].runs = true
}

func (c *checker) call(e *ast.FuncCallExpr) {
	if c.require(e) {
		return
	}
	if e.Func != nil {
		c.applied = e.Func
		c.expr(e.Func)
		if o := c.definition(e); o != nil && c.dry && o.prototype == "" {
			o.made++
		}
		c.functionCall(e)
		c.arguments(e)
		c.exprs(e.Args)
		return
	}
	c.applied = e.Receiver
	c.expr(e.Receiver)
	c.note(e.Method, e.Line())
	c.referToMember(e.Receiver, e.Method, e.Line())
	c.methodCall(e)
	c.methodArguments(e)
	c.exprs(e.Args)
}
