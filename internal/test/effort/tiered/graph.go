package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/syncsh/syncsh"

// A symbol is a name that is declared at the top level of a package or of its tests.
type symbol struct{ pkg, name string }

// tierSymbol is what every function of package effort uses to learn the tier.
var tierSymbol = symbol{module + "/internal/test/effort", "Pick"}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// A graph records which declarations mention which symbols.
type graph struct {
	packageNames map[string]string // by import path
	users        map[symbol][]symbol
	tests        []symbol
}

// tieredTests returns the names of the tests that can reach tierSymbol, by import path.
func tieredTests(packages []listedPackage) (map[string][]string, error) {
	g := graph{packageNames: map[string]string{}, users: map[symbol][]symbol{}}
	for _, p := range packages {
		g.packageNames[p.ImportPath] = p.Name
	}
	for _, p := range packages {
		for _, name := range slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles) {
			if err := g.addFile(p.ImportPath, filepath.Join(p.Dir, name)); err != nil {
				return nil, err
			}
		}
	}
	reached := map[symbol]bool{}
	g.markUsers(tierSymbol, reached)
	tiered := map[string][]string{}
	for _, test := range g.tests {
		if reached[test] || reached[symbol{test.pkg, "TestMain"}] {
			tiered[test.pkg] = append(tiered[test.pkg], test.name)
		}
	}
	return tiered, nil
}

// markUsers marks s, and everything that uses it directly or indirectly.
func (g *graph) markUsers(s symbol, marked map[symbol]bool) {
	if marked[s] {
		return
	}
	marked[s] = true
	for _, user := range g.users[s] {
		g.markUsers(user, marked)
	}
}

func (g *graph) addFile(pkg, path string) error {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	imports := map[string][]string{".": {pkg}} // by qualifier, which is "." for names that need none
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		name := g.packageNames[imported]
		if spec.Name != nil {
			name = spec.Name.Name
		}
		imports[name] = append(imports[name], imported)
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch decl := node.(type) {
		case *ast.FuncDecl:
			s := symbol{pkg, owner(decl)}
			g.addUses(s, decl.Type, imports)
			if decl.Body != nil {
				g.addUses(s, decl.Body, imports)
			}
			if strings.HasSuffix(path, "_test.go") && testName.MatchString(s.name) && s.name != "TestMain" {
				g.tests = append(g.tests, s)
			}
		case *ast.TypeSpec:
			g.addUses(symbol{pkg, decl.Name.Name}, decl, imports)
		case *ast.ValueSpec:
			for _, name := range decl.Names {
				g.addUses(symbol{pkg, name.Name}, decl, imports)
			}
		default:
			return true
		}
		return false
	})
	return nil
}

// owner returns the name of a function, or that of a method's receiver type.
func owner(f *ast.FuncDecl) string {
	if f.Recv != nil {
		for node := range ast.Preorder(f.Recv.List[0].Type) {
			if name, ok := node.(*ast.Ident); ok {
				return name.Name
			}
		}
	}
	return f.Name.Name
}

// addUses records that user depends on every name in code, and on its package's init functions.
func (g *graph) addUses(user symbol, code ast.Node, imports map[string][]string) {
	use := func(qualifier, name string) {
		for _, pkg := range imports[qualifier] {
			used := symbol{pkg, name}
			g.users[used] = append(g.users[used], user)
		}
	}
	use(".", "init")
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Ident:
			use(".", node.Name)
		case *ast.SelectorExpr:
			if qualifier, ok := node.X.(*ast.Ident); ok {
				use(qualifier.Name, node.Sel.Name)
			}
			ast.Inspect(node.X, visit) // fields and methods are reached through their types
			return false
		}
		return true
	}
	ast.Inspect(code, visit)
}
