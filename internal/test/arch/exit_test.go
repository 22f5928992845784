package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// exitFunctions lists the functions that end the process.
var exitFunctions = []string{"os.Exit", "syscall.Exit", "unix.Exit", "log.Fatal", "log.Fatalf", "log.Fatalln"}

// exits returns the places where a file refers to one of the exitFunctions.
func exits(file *ast.File) (found []token.Pos) {
	for n := range ast.Preorder(file) {
		selector, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		if pkg, ok := selector.X.(*ast.Ident); ok && slices.Contains(exitFunctions, pkg.Name+"."+selector.Sel.Name) {
			found = append(found, selector.Pos())
		}
	}
	return found
}

// No package that an application can link ends its process. A node reports its failure through Done and Err.
func TestLibrariesNeverExit(t *testing.T) {
	effort.Long(t)
	for _, library := range []string{".", "client", "contrib/s3"} {
		linked := linkedBy(t, library)
		for _, s := range sources(t) {
			if s.pkg != library && linked[path.Join(module, s.pkg)] == "" {
				continue
			}
			for _, at := range exits(s.ast) {
				t.Errorf("%s: this ends a program that imports %s", s.fset.Position(at), path.Join(module, library))
			}
		}
	}
}

func TestExitsAreDetected(t *testing.T) {
	const source = `package p; var lost = os.Exit; func f() { log.Fatal(); t.Fatal(); os.Getpid() }`
	file, err := parser.ParseFile(token.NewFileSet(), "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := len(exits(file)); got != 2 {
		t.Errorf("found %d exits, want 2", got)
	}
}
