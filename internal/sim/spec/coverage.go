package spec

import (
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/cli/deploy"
)

// This file finds the assertions, tests and users that a spec contains but that never ran, and the
// assertions whose message is a value.

// A call identifies the calls of test, or of one of assertionNames, on one line of a spec.
type call struct {
	line int
	name string
}

// These stand in for a call's name, to record that t:user created a user on the call's line, and
// that such a user ran a function.
const (
	userCreated = "user created"
	userUsed    = "user used"
)

// reach records that the spec is calling the named function, and returns the call's line. It
// returns 0 if the caller is other code.
func (p *testRun) reach(l *lua.LState, name string) int {
	frame, ok := l.GetStack(1)
	if !ok {
		return 0
	}
	if _, err := l.GetInfo("Sl", frame, lua.LNil); err != nil || frame.Source != p.file.Path {
		return 0
	}
	p.reached[call{frame.CurrentLine, name}] = true
	return frame.CurrentLine
}

// A site is a call that the spec expects to run, because no condition guards it, or the use of a
// user that it creates.
type site struct {
	call
	after call // an earlier or enclosing call without which this one can't run, if any
	test  int  // the line of the enclosing call of test, or 0
}

// warnOfUnreached adds warnings to a file's results about the calls that ran in no test and with
// no seed. Loops and helper functions may be shared by tests, so it requires all the file's tests.
func warnOfUnreached(jobs []*job, results []Result) {
	if slices.ContainsFunc(results, func(r Result) bool { return !r.Passed }) {
		return
	}
	reached := map[call]bool{{}: true}
	excused := map[int]bool{} // by site.test
	for i, j := range jobs {
		j.reached.Range(func(c, _ any) bool {
			reached[c.(call)] = true
			return true
		})
		if j.warned || results[i].Skipped != "" { // either may explain why a call did not run
			excused[j.line], excused[0] = true, true
		}
	}
	file := jobs[0].file
	warn := func(s site, text string) {
		owner := &results[max(slices.IndexFunc(jobs, func(j *job) bool { return j.line == s.test }), 0)]
		owner.Warnings = addWarning(owner.Warnings, fmt.Sprintf("%s:%d: %s", file.Path, s.line, text))
	}
	sites, surplus := sitesOf(file)
	for _, s := range surplus {
		warn(s, "t:"+s.name+": the last argument is only a message, and is not compared; to check several results, write t:equal({f()}, {1, 2})")
	}
	for _, s := range sites {
		if reached[s.call] || !reached[s.after] || s.name != "test" && excused[s.test] {
			continue
		}
		text := "this assertion never ran; check that its loop is entered, or its function called"
		switch s.name {
		case "test":
			text = "this test was never defined; check that its loop is entered, or its function called"
		case userUsed:
			text = "this user never ran anything, so its permissions were not checked; they apply only inside its run and start"
		}
		warn(s, text)
	}
}

// sitesOf returns the calls that a spec expects to run, and the assertions that have a value in
// place of their message.
func sitesOf(f *File) (sites, surplus []site) {
	chunk, err := parse.Parse(strings.NewReader(deploy.PlainSource(f.Source)+"\n"), f.Path)
	if err != nil {
		return nil, nil // the spec has run, so it parses
	}
	w := siteFinder{guarded: map[string]bool{}, defined: map[string]bool{}, receivers: map[string]bool{"t": true}}
	for known := -1; known != w.names(); { // a name may be used before the walk learns about it
		known, w.sites, w.surplus = w.names(), nil, nil
		w.block(chunk, spot{})
	}
	return w.sites, w.surplus
}

// A siteFinder walks the syntax tree of a spec. It tells variables apart only by their names.
type siteFinder struct {
	sites     []site
	surplus   []site
	guarded   map[string]bool // names that are used under a condition
	defined   map[string]bool // names that the spec assigns, and which are thus not the built-in functions
	receivers map[string]bool // names of the parameter t
	jumps     int             // return, break and goto statements so far in the current function
}

// A spot describes the place that the walk has reached.
type spot struct {
	guarded bool // a correct spec may skip it
	after   call
	test    int
}

func (w *siteFinder) names() int { return len(w.guarded) + len(w.defined) + len(w.receivers) }

func (w *siteFinder) block(list []ast.Stmt, at spot) {
	jumps := w.jumps
	for _, s := range list {
		w.stmt(s, &at)
		at.guarded = at.guarded || w.jumps > jumps
	}
}

func (w *siteFinder) stmt(s ast.Stmt, at *spot) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		for i, e := range s.Rhs {
			w.assigned(w.target(s.Lhs[min(i, len(s.Lhs)-1)]), e, at)
		}
	case *ast.LocalAssignStmt:
		for i, e := range s.Exprs {
			name := s.Names[min(i, len(s.Names)-1)]
			w.defined[name] = true
			w.assigned(name, e, at)
		}
	case *ast.FuncDefStmt:
		name := s.Name.Method
		if s.Name.Func != nil {
			name = w.target(s.Name.Func)
		}
		w.assigned(name, s.Func, at)
	case *ast.FuncCallStmt:
		w.exprs(at, s.Expr)
	case *ast.DoBlockStmt:
		w.block(s.Stmts, *at)
	case *ast.WhileStmt: // its condition may be false from the start, as in a retry loop
		w.exprs(at, s.Condition)
		w.block(s.Stmts, at.underCondition())
	case *ast.RepeatStmt:
		w.block(s.Stmts, *at)
		inner := at.underCondition() // the body may break
		w.exprs(&inner, s.Condition)
	case *ast.IfStmt:
		w.exprs(at, s.Condition)
		w.block(s.Then, at.underCondition())
		w.block(s.Else, at.underCondition())
	case *ast.NumberForStmt:
		w.exprs(at, s.Init, s.Limit, s.Step)
		w.block(s.Stmts, *at)
	case *ast.GenericForStmt:
		w.exprs(at, s.Exprs...)
		w.block(s.Stmts, *at)
	case *ast.ReturnStmt:
		w.exprs(at, s.Exprs...)
		w.jumps++
	case *ast.BreakStmt, *ast.GotoStmt:
		w.jumps++
	}
}

func (at spot) underCondition() spot {
	at.guarded = true
	return at
}

// target returns the name of the variable or field that is being assigned, if it has one.
func (w *siteFinder) target(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		w.defined[e.Value] = true
		return e.Value
	case *ast.AttrGetExpr:
		if key, ok := e.Key.(*ast.StringExpr); ok {
			return key.Value
		}
	}
	return ""
}

// assigned walks the value of a variable or field. A function that is called under a condition is
// itself under that condition.
func (w *siteFinder) assigned(name string, value ast.Expr, at *spot) {
	if w.guarded[name] {
		inner := at.underCondition()
		at = &inner
	}
	w.exprs(at, value)
}

func (w *siteFinder) use(name string, at *spot) {
	if at.guarded {
		w.guarded[name] = true
	}
}

func (w *siteFinder) exprs(at *spot, list ...ast.Expr) {
	for _, e := range list {
		switch e := e.(type) {
		case *ast.IdentExpr:
			w.use(e.Value, at)
		case *ast.AttrGetExpr:
			if key, ok := e.Key.(*ast.StringExpr); ok {
				w.use(key.Value, at)
			}
			w.exprs(at, e.Object, e.Key)
		case *ast.TableExpr:
			for _, f := range e.Fields {
				name := ""
				if key, ok := f.Key.(*ast.StringExpr); ok {
					name = key.Value
				}
				w.assigned(name, f.Value, at)
			}
		case *ast.FuncCallExpr:
			w.call(e, at)
		case *ast.FunctionExpr:
			jumps := w.jumps
			w.block(e.Stmts, *at)
			w.jumps = jumps
		case *ast.LogicalOpExpr:
			w.exprs(at, e.Lhs)
			inner := at.underCondition()
			w.exprs(&inner, e.Rhs)
		case *ast.RelationalOpExpr:
			w.exprs(at, e.Lhs, e.Rhs)
		case *ast.StringConcatOpExpr:
			w.exprs(at, e.Lhs, e.Rhs)
		case *ast.ArithmeticOpExpr:
			w.exprs(at, e.Lhs, e.Rhs)
		case *ast.UnaryMinusOpExpr:
			w.exprs(at, e.Expr)
		case *ast.UnaryNotOpExpr:
			w.exprs(at, e.Expr)
		case *ast.UnaryLenOpExpr:
			w.exprs(at, e.Expr)
		}
	}
}

func (w *siteFinder) call(e *ast.FuncCallExpr, at *spot) {
	w.exprs(at, e.Func, e.Receiver)
	if e.Func == nil {
		w.use(e.Method, at)
	}
	if e.Method == "user" {
		w.sites = append(w.sites, site{call{e.Line(), userUsed}, call{e.Line(), userCreated}, at.test})
	}
	c := call{e.Line(), w.nameOf(e)}
	if n, ok := operands[c.name]; ok && len(e.Args) > n && isValueLiteral(e.Args[n]) {
		w.surplus = append(w.surplus, site{call: c, test: at.test})
	}
	if c.name != "" && !at.guarded {
		w.sites = append(w.sites, site{c, at.after, at.test})
		at.after = c
	}
	if fn, ok := e.Func.(*ast.IdentExpr); ok && (fn.Value == "watch" || fn.Value == "every" || fn.Value == "after") {
		inner := at.underCondition() // it may be stopped on purpose; finish reports it otherwise
		at = &inner
	}
	if c.name != "test" {
		w.exprs(at, e.Args...)
		return
	}
	for _, arg := range e.Args {
		if fn, ok := arg.(*ast.FunctionExpr); ok {
			if len(fn.ParList.Names) > 0 {
				w.receivers[fn.ParList.Names[0]] = true
			}
			w.exprs(&spot{after: c, test: c.line}, fn) // once it is defined, no condition guards it
		} else {
			w.exprs(at, arg)
		}
	}
}

// operands holds the number of arguments before an assertion's message.
var operands = map[string]int{"truthy": 1, "falsy": 1, "equal": 2, "differ": 2, "near": 3}

// isValueLiteral reports whether e is a literal that makes no sense as a message. A variable with
// such a value does, since it may identify a loop's iteration.
func isValueLiteral(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.NumberExpr, *ast.TrueExpr, *ast.FalseExpr:
		return true
	case *ast.UnaryMinusOpExpr:
		return isValueLiteral(e.Expr)
	case *ast.TableExpr:
		return !slices.ContainsFunc(e.Fields, func(f *ast.Field) bool {
			_, isString := f.Value.(*ast.StringExpr)
			return !isString && !isValueLiteral(f.Value)
		})
	}
	return false
}

// nameOf returns the name of the function that e calls, if it is test or an assertion.
func (w *siteFinder) nameOf(e *ast.FuncCallExpr) string {
	if t, ok := e.Receiver.(*ast.IdentExpr); ok && w.receivers[t.Value] && e.Method != "assert" && slices.Contains(assertionNames, e.Method) {
		return e.Method
	}
	fn, ok := e.Func.(*ast.IdentExpr)
	if !ok || w.defined[fn.Value] || len(e.Args) == 0 || fn.Value != "test" && fn.Value != "assert" {
		return ""
	}
	switch e.Args[0].(type) {
	case *ast.FalseExpr, *ast.NilExpr: // like t:fail, assert(false) is meant never to run
		return ""
	}
	return fn.Value
}
