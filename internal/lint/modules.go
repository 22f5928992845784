package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm"
)

// A Require is a top-level call to require for a module that a script may provide.
type Require struct {
	Module    string
	Line, Col int
	BuiltIn   bool // the built-in module is used unless a script has its name
}

// Requires returns the modules that must be deployed with a script. It excludes modules
// that local methods load at run time, because the client resolves those.
func Requires(s command.Script) []Require { return scriptCache{}.requires(s) }

func (cache scriptCache) requires(s command.Script) []Require {
	if !strings.Contains(s.Source, "require") || cache.source(s) == nil {
		return nil
	}
	c := newChecker(cache.source(s), newWorld(anyObject))
	c.collect()
	return c.requires
}

// RequiredModules returns the names of the modules that Requires finds.
func RequiredModules(s command.Script) []string { return scriptCache{}.requiredModules(s) }

func (cache scriptCache) requiredModules(s command.Script) (names []string) {
	for _, r := range cache.requires(s) {
		names = append(names, r.Module)
	}
	return names
}

// WithModules returns some scripts, and those of the available ones that they require.
func WithModules(available []command.Script, some ...command.Script) []command.Script {
	return withModules(some, available, scriptCache{})
}

// withModules adds the deployed modules that scripts require, directly or indirectly.
func withModules(scripts, deployed []command.Script, cache scriptCache) []command.Script {
	find := func(name string) (command.Script, bool) { return command.FindScript(deployed, name) }
	all := slices.Clone(scripts)
	for _, s := range scripts {
		all = command.AppendModules(all, s, cache.requiredModules, find)
	}
	return all
}

// MissingModules reports the required modules that are not among the scripts.
func MissingModules(scripts []command.Script) (out []luafsm.Finding) {
	for _, s := range scripts {
		for _, r := range Requires(s) {
			if r.BuiltIn || slices.ContainsFunc(scripts, func(m command.Script) bool { return m.Name == r.Module+".lua" }) {
				continue
			}
			text := fmt.Sprintf("module '%s' is neither built in nor a file next to the script", r.Module)
			if luafsm.IsGlobal(r.Module) {
				text = r.Module + " is a global; remove the require"
			}
			out = append(out, luafsm.Finding{File: s.Name, Line: r.Line, Col: r.Col, Text: text})
		}
	}
	return out
}

// hiddenRequires warns of each module that one of the scripts has loaded although Requires doesn't
// find it. The commands that collect a script's modules would leave it out.
func hiddenRequires(scripts []command.Script, loaded luafsm.Outline, cache scriptCache) (out []diag.Diagnostic) {
	for _, s := range scripts {
		modules := loaded.Modules(s.Name)
		if len(modules) == 0 {
			continue
		}
		visible := withModules([]command.Script{s}, loaded.Scripts(), cache)
		for _, module := range modules {
			if !slices.ContainsFunc(visible, named(module)) {
				d := diag.New(diag.HiddenRequire, "%s is loaded by a require that a deploy can't follow, so it is neither deployed nor rolled back "+
					"with this script; write require(%q) outside any function", module, strings.TrimSuffix(module, ".lua"))
				out = append(out, d.At(s.Name, 1, 1))
			}
		}
	}
	return out
}

// IsModule reports whether a script ends by returning a value, as a module does.
func IsModule(s command.Script) bool {
	src, f := luafsm.Parse(s)
	return f == nil && returnsValue(src.Chunk)
}

// returnsValue reports whether a block ends by returning one value, either directly or from
// a nested block.
func returnsValue(block []ast.Stmt) bool {
	if len(block) == 0 {
		return false
	}
	switch last := block[len(block)-1].(type) {
	case *ast.DoBlockStmt:
		return returnsValue(last.Stmts)
	case *ast.IfStmt:
		return returnsValue(last.Then) || returnsValue(last.Else)
	case *ast.ReturnStmt:
		if len(last.Exprs) != 1 {
			return false
		}
		call, isCall := last.Exprs[0].(*ast.FuncCallExpr)
		return !isCall || call.Receiver == nil // a client script may end in `return counter:get()`
	}
	return false
}

func (c *checker) require(e *ast.FuncCallExpr) bool {
	f, ok := e.Func.(*ast.IdentExpr)
	if !ok || f.Value != "require" || c.find(f.Value) != nil {
		return false
	}
	c.note(f.Value, f.Line())
	c.exprs(e.Args)
	if len(e.Args) == 0 {
		return true
	}
	name, literal := e.Args[0].(*ast.StringExpr)
	switch {
	case !literal || c.looked[luafsm.Missing("require")]:
	case luafsm.IsModule(name.Value) && !(c.fn.chunk && name.Value == luastd.TextModule):
	case c.fn.chunk && strings.Contains(name.Value, "/"):
		c.report(f.Value, f.Line(), "require: separate directories with dots, as in %q", strings.ReplaceAll(strings.TrimLeft(name.Value, "./"), "/", "."))
	case c.fn.chunk:
		c.requires = append(c.requires, Require{name.Value, f.Line(), c.src.Column(f.Value, f.Line(), 0), luafsm.IsModule(name.Value)})
	default:
		c.reportIf(onlyMethods, f.Value, f.Line(), "%s", luafsm.RequireInMethod)
	}
	return true
}

// missing is like luafsm.Missing, but also suggests built-in modules. The suggestion cannot
// go into luafsm.Missing, whose messages are replicated results and must not change.
func missing(name string) string {
	if luafsm.IsModule(name) {
		return fmt.Sprintf("%s: not a global; write local %s = require(%q)", name, name, name)
	}
	if laterStrings[name] != "" { // luafsm recommends a local method, which lacks it too
		return name + ": not available in replicated code; " + laterStrings[name]
	}
	if name == "os.date" {
		return "os.date: not available in replicated code; use format or date of the module syncsh.time"
	}
	return luafsm.Missing(name)
}

// A moduleField names a field of a module by its path with dots, or the module itself if that is empty.
type moduleField struct{ script, path string }

// field returns a field of m, or the zero value if m is zero.
func (m moduleField) field(name string) moduleField {
	switch {
	case m.script == "" || name == "" || strings.Contains(name, "."):
		return moduleField{}
	case m.path == "":
		return moduleField{m.script, name}
	}
	return moduleField{m.script, m.path + "." + name}
}

// moduleFieldOf returns the module or the module's field that e denotes, or the zero value. It
// follows fields to a fixed depth, so that a long chain does not take quadratic time.
func (c *checker) moduleFieldOf(e ast.Expr) moduleField {
	const depthMax = 4
	var fields []string
	for a, ok := e.(*ast.AttrGetExpr); ok && len(fields) < depthMax; a, ok = e.(*ast.AttrGetExpr) {
		fields, e = append(fields, fieldName(a)), a.Object
	}
	var m moduleField
	switch e := e.(type) {
	case *ast.IdentExpr:
		if l := c.find(e.Value); l != nil && !c.assigned[l.n] {
			m = l.imported
		}
	case *ast.FuncCallExpr:
		if f, ok := e.Func.(*ast.IdentExpr); ok && f.Value == "require" && c.find(f.Value) == nil && len(e.Args) > 0 {
			if module, ok := e.Args[0].(*ast.StringExpr); ok {
				m.script = module.Value + ".lua"
			}
		}
	}
	for _, name := range slices.Backward(fields) {
		m = m.field(name)
	}
	return m
}

// useModuleField records a use of m, if it is a field of a module.
func (c *checker) useModuleField(m moduleField, line int) {
	if m.path != "" {
		c.refer(&c.imports, reference{object: m.script, member: m.path, line: line})
	}
}
