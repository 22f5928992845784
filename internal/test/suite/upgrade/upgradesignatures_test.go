package upgrade

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// The calls that a program makes of the last release's built-in objects must still compile after it has
// deployed the current ones and regenerated its client. TypeScript has the parameters of Python.
func TestGeneratedSignaturesOfRelease(t *testing.T) {
	t.Parallel()
	released := nodetest.LastRelease(t)
	tree := filepath.Dir(released)
	currentGo := goDeclarations(t, generateBuiltins(t, nodetest.Binary, "../../../..", "go"))
	currentPython := pythonDeclarations(generateBuiltins(t, nodetest.Binary, "../../../..", "py"))
	compareDeclarations(t, goDeclarations(t, generateBuiltins(t, released, tree, "go")), currentGo)
	compareDeclarations(t, pythonDeclarations(generateBuiltins(t, released, tree, "py")), currentPython)
}

// announcedBreaks are the declarations that the changelog says have changed, in Python without the prefix Async.
// Empty the list after recording a release.
var announcedBreaks = []string{}

// generateBuiltins returns a binary's client for the built-in objects in its source tree.
func generateBuiltins(t *testing.T, program, tree, language string) string {
	scripts, _ := filepath.Glob(filepath.Join(tree, "scripts/*.lua"))
	if len(scripts) == 0 {
		t.Fatalf("%s has no scripts", tree)
	}
	file := filepath.Join(t.TempDir(), "client."+language)
	args := append([]string{"generate", language, "-o", file}, scripts...)
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("generate %s: %v\n%s", language, err, out)
	}
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(source)
}

// A declaration is what callers depend on in a generated function, method or field.
type declaration struct {
	params   []string // their types in Go, and their names in Python
	required int      // how many of them a call must pass
	variadic bool
	results  []string
}

// accepts reports whether each use of an older declaration is also one of d.
func (d declaration) accepts(old declaration) bool {
	if len(d.params) < len(old.params) || d.required > old.required {
		return false
	}
	if old.variadic && (!d.variadic || len(d.params) > len(old.params)) {
		return false
	}
	takes := func(now, before string) bool { return now == before || now == "any" }
	return slices.EqualFunc(d.params[:len(old.params)], old.params, takes) && slices.Equal(d.results, old.results)
}

func compareDeclarations(t *testing.T, released, current map[string]declaration) {
	t.Helper()
	if len(released) < 100 {
		t.Errorf("found only %d declarations", len(released))
	}
	for name, old := range released {
		switch now, ok := current[name]; {
		case !ok:
			t.Errorf("%s is gone", name)
		case !now.accepts(old) && !slices.Contains(announcedBreaks, strings.TrimPrefix(name, "Async")):
			t.Errorf("%s has changed from %+v to %+v", name, old, now)
		}
	}
}

// goDeclarations returns the exported functions, methods and fields, by names such as Lock.Release.
func goDeclarations(t *testing.T, source string) map[string]declaration {
	file, err := parser.ParseFile(token.NewFileSet(), "client.go", source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]declaration{}
	add := func(owner string, name *ast.Ident, d declaration) {
		if name.IsExported() {
			found[owner+"."+name.Name] = d
		}
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			add(strings.Join(typesIn(node.Recv), ""), node.Name, goFunction(node.Type))
		case *ast.TypeSpec:
			record, ok := node.Type.(*ast.StructType)
			if !ok {
				continue
			}
			for _, field := range record.Fields.List {
				for _, name := range field.Names {
					add(node.Name.Name, name, declaration{results: []string{types.ExprString(field.Type)}})
				}
			}
		}
	}
	return found
}

func goFunction(f *ast.FuncType) declaration {
	d := declaration{results: typesIn(f.Results)}
	for _, param := range typesIn(f.Params) {
		param, d.variadic = strings.CutPrefix(param, "...")
		d.params = append(d.params, param)
		if !d.variadic {
			d.required++
		}
	}
	return d
}

func typesIn(fields *ast.FieldList) (list []string) {
	if fields == nil {
		return nil
	}
	for _, field := range fields.List {
		for range max(len(field.Names), 1) {
			list = append(list, types.ExprString(field.Type))
		}
	}
	return list
}

var (
	pythonClass  = regexp.MustCompile(`^[A-Z]\w*`)
	pythonMethod = regexp.MustCompile(`(?s)\n    (?:async )?def ([a-z]\w*)\((.*?)\) ->`)
	pythonParam  = regexp.MustCompile(`(\*?\w+): `)
)

// pythonDeclarations returns the methods of the objects' classes, by names such as Lock.release.
func pythonDeclarations(source string) map[string]declaration {
	found := map[string]declaration{}
	for body := range strings.SplitSeq(source, "\nclass ") {
		class := pythonClass.FindString(body)
		if class == "" || !strings.Contains(body, "def __init__(self, cluster: Cluster, name: str = ") {
			continue
		}
		for _, method := range pythonMethod.FindAllStringSubmatch(body, -1) {
			name, params := method[1], method[2]
			var d declaration
			for _, param := range pythonParam.FindAllStringSubmatch(params, -1) {
				d.params = append(d.params, param[1])
				if !strings.HasPrefix(param[1], "*") {
					d.required++
				}
			}
			d.required -= strings.Count(params, " = ")
			found[class+"."+name] = d
		}
	}
	return found
}
