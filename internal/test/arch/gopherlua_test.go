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
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

const gopherLua = "github.com/yuin/gopher-lua"

// The linker does not check the type of a linked variable, so a new gopher-lua could break it silently.
func TestGopherLuaVersion(t *testing.T) {
	const reviewed = gopherLua + " v1.1.2"
	text, err := os.ReadFile(filepath.Join(moduleRoot(t), "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, gopherLua+" ") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	if !slices.Equal(got, []string{reviewed}) {
		t.Errorf("go.mod has %q, want %q; compare jumpTable in gopher-lua's vm.go with handlers in internal/shell/luatable/vm.go, "+
			"and then update this test", got, reviewed)
	}
}

// isRawTableAccess reports whether a method of gopher-lua reads or writes a table by other keys than strings.
func isRawTableAccess(method *types.Func) bool {
	switch method.Signature().Recv().Type().String() {
	case "*" + gopherLua + ".LTable":
		return !slices.Contains([]string{"RawGetString", "RawSetString", "String", "Type"}, method.Name())
	case "*" + gopherLua + ".LState":
		return slices.Contains([]string{"ForEach", "GetTable", "Next", "ObjLen", "RawGet", "RawGetInt", "RawSet", "RawSetInt", "SetTable"}, method.Name())
	}
	return false
}

// gopher-lua's own methods miss the keys that luatable stores apart, so the shell must not use them.
func TestShellUsesLuatable(t *testing.T) {
	effort.Integration(t)
	fset := token.NewFileSet()
	for _, pkg := range []string{"shell", "shell/dialect", "shell/luatext", "shell/records"} {
		for selector, selection := range selections(t, fset, "internal/"+pkg) {
			if method, ok := selection.Obj().(*types.Func); ok && isRawTableAccess(method) {
				t.Errorf("%s: %s misses keys of a client's table; use package luatable", fset.Position(selector.Sel.Pos()), method.Name())
			}
		}
	}
}

// selections checks the types of a package, and returns what each of its expressions x.f refers to. A name
// such as Len does not tell.
func selections(t *testing.T, fset *token.FileSet, pkg string) map[*ast.SelectorExpr]*types.Selection {
	dir := filepath.Join(moduleRoot(t), pkg)
	list := func(args ...string) []string {
		cmd := exec.Command("go", append([]string{"list"}, args...)...)
		cmd.Dir = dir
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v", cmd, err)
		}
		return strings.Split(strings.TrimSpace(string(out)), "\n")
	}
	exports := map[string]string{}
	for _, line := range list("-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}") {
		path, file, _ := strings.Cut(line, " ")
		exports[path] = file
	}
	var files []*ast.File
	for _, name := range list("-f", `{{join .GoFiles "\n"}}`) {
		file, err := parser.ParseFile(fset, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	conf := types.Config{Importer: importer.ForCompiler(fset, "gc", open)}
	info := types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}}
	if _, err := conf.Check(pkg, fset, files, &info); err != nil {
		t.Fatal(err)
	}
	return info.Selections
}
