package lint

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Arguments reports surplus arguments and wrong options in calls to built-in functions. The
// state machine ignores them, and must continue to for the scripts that are already deployed.
// It also checks calls to the methods that the scripts define.
func Arguments(scripts []command.Script) []luafsm.Finding {
	return argumentsAmong(scripts, Called{}, scriptCache{})
}

// argumentsAmong is like Arguments, but also checks the calls of deployed objects.
func argumentsAmong(scripts []command.Script, called Called, cache scriptCache) (out []luafsm.Finding) {
	all, parsed := definitions(slices.Concat(called.Scripts, scripts), cache)
	signatures := &signature.Lazy{Scripts: slices.Concat(parsed, called.modules)}
	callees := map[callee]defined{}
	for _, d := range all {
		if d.object != nil && !d.special() {
			callees[callee{object: d.object.name, name: d.name}] = d
		}
	}
	methods := map[string][]defined{} // by prototype
	for _, d := range callees {
		methods[d.object.name] = append(methods[d.object.name], d)
	}
	for object, prototype := range called.prototypes {
		for _, d := range methods[prototype] {
			callees[callee{object: object, name: d.name}] = d
		}
	}
	notLists := notListsAmong(parsed, callees)
	for _, s := range scripts {
		src := cache.source(s)
		if src == nil {
			continue // Check reports scripts that fail to parse
		}
		c := newChecker(src, map[string]*checked{}, anyObject)
		c.callees = callees
		c.notLists = notLists
		c.signatures = signatures
		c.collect()
		c.followHelpers()
		c.walk()
		c.noteLostChanges()
		used := c.methodUse()
		c.checkMethodCalls(used)
		c.checkTopLevel(used)
		out = append(out, c.ignored...)
	}
	return limited(out, findingsMax)
}

// builtinName returns the name that e would have as a built-in function or library, such as
// "json.encode". It follows variables that are never reassigned, and otherwise returns "".
func (c *checker) builtinName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		if l := c.find(e.Value); l != nil && !c.assigned[l.n] {
			return l.builtin
		} else if l == nil && (luafsm.IsGlobal(e.Value) || isClientGlobal(e.Value)) {
			return e.Value
		}
	case *ast.AttrGetExpr:
		if k, ok := e.Key.(*ast.StringExpr); ok {
			if library := c.builtinName(e.Object); library != "" {
				return library + "." + k.Value
			}
		}
	case *ast.FuncCallExpr:
		if f, ok := e.Func.(*ast.IdentExpr); ok && f.Value == "require" && c.find(f.Value) == nil && len(e.Args) > 0 {
			if module, ok := e.Args[0].(*ast.StringExpr); ok && (luafsm.IsModule(module.Value) || module.Value == "syncsh.cron") {
				return strings.TrimPrefix(module.Value, "syncsh.")
			}
		}
	}
	return ""
}

// noteLibraryCall records which built-in function e calls, if any, in the first pass.
func (c *checker) noteLibraryCall(e *ast.FuncCallExpr) {
	switch {
	case !c.dry:
	case e.Func != nil:
		c.library[e] = c.builtinName(e.Func)
	case c.callsStringMethod(e):
		c.library[e] = "string." + e.Method
	}
}

// callsStringMethod reports whether the receiver of a method call appears to be a string. Tables
// often have methods named find or match too, so for those it requires a literal pattern, or the
// arguments of a plain search.
func (c *checker) callsStringMethod(e *ast.FuncCallExpr) bool {
	switch {
	case literalType(e.Receiver) == "string":
		return true
	case c.placeOf(e.Receiver).root || c.moduleFieldOf(e.Receiver).script != "":
		return false
	case e.Method == "find" || e.Method == "match":
		return len(e.Args) > 0 && literalType(e.Args[0]) == "string" || len(e.Args) == 3 && literalType(e.Args[2]) == "boolean"
	}
	return slices.Contains([]string{"byte", "gmatch", "gsub", "lower", "rep", "upper"}, e.Method)
}

// stringArguments checks a call such as s:rep(3).
func (c *checker) stringArguments(e *ast.FuncCallExpr) {
	for _, u := range c.usages(c.library[e]) {
		if text := u.Surplus(1 + len(e.Args)); text != "" {
			c.ignore(e.Method, e.Line(), text)
		}
	}
}

func isClientGlobal(name string) bool {
	return slices.ContainsFunc(luastd.ClientUsages, func(u luastd.Usage) bool {
		global, _, _ := strings.Cut(u.Name(), ".")
		return global == name
	})
}

// usages returns what a function of this name may be in the current code. A helper may run in
// either runtime.
func (c *checker) usages(name string) (out []luastd.Usage) {
	if name == "" {
		return nil
	}
	kind, _ := c.fn.context()
	lists := [][]luastd.Usage{luastd.CommonUsages, luastd.CronUsages, luastd.StandardUsages}
	if kind != command.Local || name == "object" { // a local method has the script's own object function
		lists = append(lists, luastd.ReplicatedUsages)
	}
	if !c.fn.chunk && !c.inMachine() && name != "object" {
		lists = append(lists, luastd.ClientUsages)
	}
	for _, list := range lists {
		if i := slices.IndexFunc(list, func(u luastd.Usage) bool { return u.Name() == name }); i >= 0 {
			out = append(out, list[i])
		}
	}
	return out
}

// arguments checks a call to a built-in function. It reports the call only if it is wrong in
// every runtime in which it may run.
func (c *checker) arguments(e *ast.FuncCallExpr) {
	if c.dry {
		return
	}
	name := c.builtinName(e.Func)
	if library, field, ok := strings.Cut(name, "."); ok && !c.fn.chunk && !luafsm.IsGlobal(library) && luafsm.ModuleLacks("syncsh."+library, field) {
		c.ignore(field, e.Line(), fmt.Sprintf("module syncsh.%s has no function '%s'", library, field))
	}
	if name == "pcall" || name == "xpcall" {
		c.protectedMethod(e)
	}
	if name == "pcall" && len(e.Args) > 0 {
		protected := *e
		protected.Func, protected.Args = e.Args[0], e.Args[1:]
		c.arguments(&protected)
	}
	if name == "after" {
		c.timerArguments(e)
	}
	if (name == "random" || name == "math.random") && slices.ContainsFunc(e.Args, isFraction) {
		c.ignore("random", e.Line(), name+": the fraction of a bound is ignored, and the result is an integer; scale "+name+"() instead")
	}
	var texts []string
	for _, u := range c.usages(name) {
		if texts = ignoredInput(u, e.Args); len(texts) == 0 {
			return
		}
	}
	for _, text := range texts {
		c.ignore(name[strings.LastIndexByte(name, '.')+1:], e.Line(), text)
	}
}

// protectedMethod reports pcall(self.m, self) if there is no method m, since pcall hides that error.
func (c *checker) protectedMethod(e *ast.FuncCallExpr) {
	if len(e.Args) == 0 {
		return
	}
	field, ok := e.Args[0].(*ast.AttrGetExpr)
	if !ok {
		return
	}
	p := c.placeOf(field.Object)
	k, named := field.Key.(*ast.StringExpr)
	if d := c.class(p.object); named && p.root && d != nil && d.complete() && !c.mayHoldFunction(k.Value) {
		if _, defined := d.methods[k.Value]; !defined {
			c.ignore(k.Value, k.Line(), fmt.Sprintf("%s has no method '%s', and the protected call hides that error", p.object.name, k.Value))
		}
	}
}

// timerArguments checks after(delay, "m", ...) against the definition of the method m.
func (c *checker) timerArguments(e *ast.FuncCallExpr) {
	const before = 2 // the delay and the method's name
	_, own := c.fn.context()
	if own == nil || c.fn.method == 0 || len(e.Args) < before { // another object's method may run a nested function
		return
	}
	if first, ok := e.Args[0].(*ast.StringExpr); ok && own.methods[first.Value] != 0 {
		c.ignore("after", e.Line(), fmt.Sprintf("after: the delay comes first, as in after(seconds, %q, ...)", first.Value))
		return
	}
	method, named := e.Args[1].(*ast.StringExpr)
	if !named {
		return
	}
	switch d := c.callees[callee{object: own.name, name: method.Value}]; {
	case c.countable(e.Args) && c.requiresMore(d, len(e.Args)-before):
		c.ignore("after", e.Line(), fmt.Sprintf("after: argument #%d%s%s:%s(%s)", len(e.Args)+1, isMissing, own.name, method.Value, strings.Join(d.params(), ", ")))
	case d.fn != nil && !d.fn.ParList.HasVargs && len(e.Args)-before > len(d.params()):
		c.ignore("after", e.Line(), fmt.Sprintf("after: argument #%d is ignored; the usage is %s:%s(%s)", before+len(d.params())+1, own.name, method.Value, strings.Join(d.params(), ", ")))
	}
}

const privateAtClient = " is private, so this call fails: a local method runs on the client"

// ignore adds a warning for Arguments at the given name.
func (c *checker) ignore(name string, line int, text string) {
	if !c.dry {
		f := c.spot(name, line)
		f.Text = text
		c.ignored = append(c.ignored, f)
	}
}

func ignoredInput(u luastd.Usage, args []ast.Expr) []string {
	texts := []string{u.Surplus(len(args))}
	if u.OptionsAt > 0 && u.OptionsAt <= len(args) {
		options := args[u.OptionsAt-1]
		if table, ok := options.(*ast.TableExpr); ok {
			for _, f := range table.Fields {
				if k, ok := f.Key.(*ast.StringExpr); ok {
					texts = append(texts, u.WrongOption(k.Value, literalType(f.Value)))
				} else if f.Key == nil {
					texts = append(texts, u.Name()+": options must be named")
				}
			}
		} else if typeName := literalType(options); typeName != "" {
			texts = append(texts, u.WrongOptions(typeName))
		}
	}
	return slices.DeleteFunc(slices.Compact(texts), func(text string) bool { return text == "" })
}

// literalType returns the Lua type of a literal, or "" for any other expression.
func literalType(e ast.Expr) string {
	switch e.(type) {
	case *ast.NilExpr:
		return "nil"
	case *ast.TrueExpr, *ast.FalseExpr:
		return "boolean"
	case *ast.NumberExpr:
		return "number"
	case *ast.StringExpr:
		return "string"
	case *ast.TableExpr:
		return "table"
	case *ast.FunctionExpr:
		return "function"
	}
	return ""
}

// isFraction reports whether e is a literal number that is not an integer.
func isFraction(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.UnaryMinusOpExpr:
		return isFraction(e.Expr)
	case *ast.NumberExpr:
		n, err := strconv.ParseFloat(e.Value, 64)
		return err == nil && n != math.Trunc(n)
	}
	return false
}
