package arch

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// A query gets a new handle each time it reads a packed table, so == would say that a table differs from itself. That would
// happen only in a large state. These packages handle a query's values, and must compare them with state.Same.
var readerPackages = []string{"luafsm", "luafsm/internal/diff", "luafsm/internal/printer", "luafsm/internal/vm", "internal/lua/luastd"}

const (
	ofWriter = "only a writer tracks indexes, and it has one handle for each table in a transaction"
	ofDeploy = "a deploy is a writer, and has one handle for each table in its transaction"
)

// mayCompareValues lists the functions that use == or a map on Lua values, and why no reader's handle is affected.
var mayCompareValues = map[string]string{
	"access.go plainEqual":               "a shortcut, followed by state.Same",
	"call_owner.go objectOf":             "objects are never packed",
	"index_track.go BeforeWrite":         ofWriter,
	"convert_skip.go beforeWrite":        "objects are never packed",
	"convert_skip.go guardSkipped":       ofDeploy,
	"convert_switch.go adoptShadow":      ofDeploy,
	"convert_switch.go adoptShadows":     ofDeploy,
	"convert_switch.go beforeWrite":      ofDeploy,
	"trial_omissions.go namedPath":       "the root is never packed",
	"diff.go Values":                     "at most one is a table",
	"index_migration.go postpone":        ofWriter,
	"index_read.go collateChange":        ofWriter,
	"index_read.go follow":               ofWriter,
	"index_read.go followChange":         ofWriter,
	"index_stage_writes.go beforeCommit": ofWriter,
	"index_track.go flush":               ofWriter,
	"index_track.go reset":               ofWriter,
	"index_track.go touchWatchers":       ofWriter,
	"index_track.go watch":               ofWriter,
	"machine_roots.go put":               "objects are never packed",
	"machine_roots.go reach":             "objects are never packed",
	"machine_roots.go remove":            "objects are never packed",
	"machine_roots.go withTable":         "objects are never packed",
	"printer.go table":                   "a packed table has no cycle",
	"program_freeze.go value":            "tables of the script",
	"read_watch.go below":                "one is never a table",
	"strings.go stringGsub":              "Index is Lua's",
	"summary.go appendField":             "keys",
	"summary.go isNamed":                 "keys",
	"summary_field.go add":               "keys",
	"summary_field.go addValue":          "scalars",
	"tables.go equal":                    "a shortcut, followed by Alias.Is",
	"tables.go next":                     "ordered keys",
	"tables.go surplus":                  "ordered keys",
	"trial_pcalls.go visit":              "tables of the script",
	"trial_samecode.go sameCode":         "constants",
	"trial_samecode.go sameHelpers":      "tables of the script",
	"general.go compare":                 "follows state.Same",
	"general.go is":                      "a fast path",
	"general.go iterate":                 "a fast path",
}

// exportData returns an importer for the dependencies of the given packages, and those packages' source files.
func exportData(t *testing.T, fset *token.FileSet, packages []string) (types.Importer, map[string][]string) {
	list := exec.Command("go", "list", "-export", "-deps", "-f", `{{.ImportPath}} {{.Export}} {{join .GoFiles " "}}`)
	for _, pkg := range packages {
		list.Args = append(list.Args, path.Join(module, pkg))
	}
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	exports, files := map[string]string{}, map[string][]string{}
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(strings.TrimSpace(line), " ")
		if len(fields) > 2 {
			exports[fields[0]], files[fields[0]] = fields[1], fields[2:]
		}
	}
	return importer.ForCompiler(fset, "gc", func(pkg string) (io.ReadCloser, error) { return os.Open(exports[pkg]) }), files
}

// mayBeTable reports whether a value of the given type may be a table of the state.
func mayBeTable(t types.Type) bool {
	return t != nil && (strings.HasSuffix(t.String(), "gopher-lua.LValue") || strings.HasSuffix(t.String(), "luafsm/state.Table"))
}

// comparesTables reports whether a node compares two values that may both be tables, or is a map with such keys.
func comparesTables(info *types.Info, n ast.Node) bool {
	operand := func(e ast.Expr) bool {
		name := types.ExprString(e)
		return mayBeTable(info.TypeOf(e)) && !slices.Contains([]string{"nil", "lua.LNil"}, name)
	}
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && operand(n.X) && operand(n.Y)
	case *ast.IndexExpr:
		m, isMap := info.TypeOf(n.X).Underlying().(*types.Map)
		return isMap && mayBeTable(m.Key())
	case *ast.CallExpr:
		method, ok := n.Fun.(*ast.SelectorExpr)
		return ok && slices.Contains([]string{"RawEqual", "Equal", "Contains", "Index"}, method.Sel.Name) && len(n.Args) == 2 && operand(n.Args[1])
	}
	return false
}

func TestTablesOfReadersAreComparedWithSame(t *testing.T) {
	effort.Long(t)
	fset := token.NewFileSet()
	imports, files := exportData(t, fset, readerPackages)
	found := map[string]bool{}
	for _, pkg := range readerPackages {
		var parsed []*ast.File
		for _, name := range files[path.Join(module, pkg)] {
			file, err := parser.ParseFile(fset, filepath.Join(moduleRoot(t), pkg, name), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			parsed = append(parsed, file)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		if _, err := (&types.Config{Importer: imports}).Check(pkg, fset, parsed, info); err != nil {
			t.Fatal(err)
		}
		for _, file := range parsed {
			for _, decl := range file.Decls {
				name := filepath.Base(fset.Position(decl.Pos()).Filename)
				if f, ok := decl.(*ast.FuncDecl); ok {
					name += " " + f.Name.Name
				}
				ast.Inspect(decl, func(n ast.Node) bool {
					if comparesTables(info, n) {
						found[name] = true
						if mayCompareValues[name] == "" {
							t.Errorf("%s: %s compares Lua values by address; use state.Same, or list %q here", fset.Position(n.Pos()), types.ExprString(n.(ast.Expr)), name)
						}
					}
					return true
				})
			}
		}
	}
	for name := range mayCompareValues {
		if !found[name] {
			t.Errorf("%s is listed, but compares nothing", name)
		}
	}
}
