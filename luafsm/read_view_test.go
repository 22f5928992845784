package luafsm

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A query runs on a published version of the state. If it uses a table from the state as a
// metatable, it must see the metamethods as they were in that version, and not as later calls have
// changed them.
func TestQueryReadsMetatableFromItsVersion(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object "t"
function T:init() self.meta = {__index = {size = 1}, __metatable = "old"} end
function T.replicated:change() self.meta.__index, self.meta.__metatable, self.meta.__newindex, self.meta.__call = {size = 2}, nil, {}, 1 end
function T.query:look()
  local t = setmetatable({}, self.meta)
  t.own = 1
  local _, called = pcall(t)
  return t.size, getmetatable(t), t.own, (pcall(setmetatable, t, nil)), called:match("call a %a+")
end`)
	v := r.m.Publish()
	defer v.Release()
	if res := r.call("t", "change"); res.Code != command.CodeOK {
		t.Fatal(show(res))
	}
	got := show(decodeResult(t, NewQuerier().Query(v, command.AppendQuery(nil, "t", "look", nil), nil)))
	if want := "1 old 1 false call a table"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The functions that read a table have a parameter for the published version to read from. If that
// parameter is nil, they read the data that the state machine is currently modifying, which a query
// must never do. This test scans the source and fails if any code that can run in a query passes
// nil. The rule applies even to tables that the query itself is expected to have created.
func TestReadersNeverPassTheWritersView(t *testing.T) {
	// versionParams maps each function's name to the positions of its parameters of type
	// *state.Version.
	versionParams := map[string][]int{}
	sources := parseSources(t, ".", "internal/vm")
	for _, file := range slices.Concat(sources, parseSources(t, "state")) {
		for _, fn := range functionsOf(file) {
			for i, typ := range parameterTypes(fn.Type.Params) {
				if typ == "*state.Version" || (typ == "*Version" && file.Name.Name == "state") {
					versionParams[fn.Name.Name] = append(versionParams[fn.Name.Name], i)
				}
			}
		}
	}
	if len(versionParams["GetString"]) == 0 || len(versionParams["textOf"]) == 0 {
		t.Fatalf("found only %v", versionParams)
	}
	queryTypes := []string{"*exec", "*Thread", "*interp", "*gopherVM", "Host", "viewed", "*traversal", "*lua.LState", "*Querier", "*Version", "*state.Version"}
	for _, file := range sources {
		queryTypes := queryTypes
		if file.Name.Name == "vm" { // luafsm's own Tracer only replays history
			queryTypes = append(queryTypes, "*Tracer")
		}
		for _, decl := range file.Decls {
			ast.Inspect(decl, func(n ast.Node) bool {
				var paramTypes []string
				switch fn := n.(type) {
				case *ast.FuncDecl:
					paramTypes = slices.Concat(parameterTypes(fn.Recv), parameterTypes(fn.Type.Params))
				case *ast.FuncLit:
					paramTypes = parameterTypes(fn.Type.Params)
				}
				// Skip functions that are given a *Machine, because they run only while commands
				// are applied, never in a query.
				if slices.Contains(paramTypes, "*Machine") {
					return false
				}
				if !slices.ContainsFunc(paramTypes, func(typ string) bool { return slices.Contains(queryTypes, typ) }) {
					return true
				}
				for _, call := range callsWithNilView(n, versionParams) {
					t.Errorf("%s reads the writer's data from code that a query can run; pass its version, such as x.view", call)
				}
				return false
			})
		}
	}
}

func functionsOf(file *ast.File) (functions []*ast.FuncDecl) {
	for _, decl := range file.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok {
			functions = append(functions, fn)
		}
	}
	return functions
}

// parameterTypes returns the type of each parameter as source text, such as "*Machine".
func parameterTypes(list *ast.FieldList) (names []string) {
	if list == nil {
		return nil
	}
	for _, field := range list.List {
		for range max(len(field.Names), 1) {
			names = append(names, types.ExprString(field.Type))
		}
	}
	return names
}

func callsWithNilView(function ast.Node, takesView map[string][]int) (calls []string) {
	ast.Inspect(function, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		name := types.ExprString(call.Fun)
		if method, ok := call.Fun.(*ast.SelectorExpr); ok {
			name = method.Sel.Name
		}
		for _, i := range takesView[name] {
			if i < len(call.Args) && types.ExprString(call.Args[i]) == "nil" {
				calls = append(calls, types.ExprString(call))
			}
		}
		return true
	})
	return calls
}

// parseSources parses the Go files of a directory, except for tests.
func parseSources(t *testing.T, dirs ...string) (files []*ast.File) {
	t.Helper()
	var names []string
	for _, dir := range dirs {
		found, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil || len(found) == 0 {
			t.Fatalf("no sources in %s: %v", dir, err)
		}
		names = append(names, found...)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}
