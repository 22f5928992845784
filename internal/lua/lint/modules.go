package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A Require is a top-level call to require for a module that is not built in.
type Require struct {
	Module    string
	Line, Col int
}

// Requires returns the modules that must be deployed with a script. It excludes modules
// that local methods load at run time, because the client resolves those.
func Requires(s command.Script) []Require {
	if !strings.Contains(s.Source, "require") {
		return nil
	}
	src, f := luafsm.Parse(s)
	if f != nil {
		return nil
	}
	c := newChecker(src, map[string]*checked{}, anyObject)
	c.collect()
	return c.requires
}

// MissingModules reports the required modules that are not among the scripts.
func MissingModules(scripts []command.Script) (out []luafsm.Finding) {
	for _, s := range scripts {
		for _, r := range Requires(s) {
			if slices.ContainsFunc(scripts, func(m command.Script) bool { return m.Name == r.Module+".lua" }) {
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

// HiddenRequires warns of each module that a script has loaded although Requires doesn't find it,
// if the script or the module is among the given scripts. The commands that collect a script's
// modules would leave it out.
func HiddenRequires(scripts []command.Script, loaded luafsm.Outline) (out []luafsm.Finding) {
	given := func(name string) bool { return slices.ContainsFunc(scripts, named(name)) }
	for _, s := range loaded.Scripts() {
		modules := slices.DeleteFunc(slices.Clone(loaded.Modules(s.Name)), func(module string) bool { return !given(s.Name) && !given(module) })
		if len(modules) == 0 {
			continue
		}
		visible := withModules([]command.Script{s}, loaded.Scripts())
		for _, module := range modules {
			if !slices.ContainsFunc(visible, named(module)) {
				text := fmt.Sprintf("%s is loaded by a require that the commands can't follow, so a deploy does not bring it along, and a rollback "+
					"neither restores it nor checks that it fits; write require(%q) outside any function", module, strings.TrimSuffix(module, ".lua"))
				out = append(out, luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: text})
			}
		}
	}
	return out
}

// IsModule reports whether a script ends by returning a value, as a module does.
func IsModule(s command.Script) bool { return scriptCache{}.isModule(s) }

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

// forLocalMethods reports whether name is a client-only global used inside a module's
// function. This is allowed, because the function may be meant for local methods.
func (c *checker) forLocalMethods(name string) bool {
	return (name == "watch" || name == "await" || name == "acting_as") && !c.fn.chunk && !c.inMachine() && returnsValue(c.src.Chunk)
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
	case !literal || luafsm.IsModule(name.Value) || c.looked[luafsm.Missing("require")]:
	case c.fn.chunk && strings.Contains(name.Value, "/"):
		c.report(f.Value, f.Line(), "require: separate directories with dots, as in %q", strings.ReplaceAll(strings.TrimLeft(name.Value, "./"), "/", "."))
	case c.fn.chunk:
		c.requires = append(c.requires, Require{name.Value, f.Line(), c.src.Column(f.Value, f.Line(), 0)})
	case !c.dry:
		c.report(f.Value, f.Line(), "%s", luafsm.RequireInMethod)
		c.pending[len(c.pending)-1].runs = true
	}
	return true
}

// missing is like luafsm.Missing, but also suggests built-in modules. The suggestion cannot
// go into luafsm.Missing, whose messages are replicated results and must not change.
func missing(name string) string {
	if luafsm.IsModule(name) {
		return fmt.Sprintf("%s: not a global; write local %s = require(%q)", name, name, name)
	}
	if strings.HasPrefix(name, "string.") && laterLua[name] != "" { // luafsm recommends a local method, which lacks it too
		return name + ": not available in replicated code; " + laterLua[name]
	}
	return luafsm.Missing(name)
}
