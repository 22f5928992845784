package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/syncsh/syncsh"

// moduleRoot returns the directory that contains go.mod.
func moduleRoot(t *testing.T) string {
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if filepath.Dir(dir) == dir {
			t.Fatal("no go.mod above the test")
		}
		dir = filepath.Dir(dir)
	}
}

// sourceFile is a parsed Go file of this module.
type sourceFile struct {
	pkg  string // the file's directory relative to the module root, with slashes
	name string // the file's path relative to the module root
	fset *token.FileSet
	ast  *ast.File
}

// imports returns the import paths of the file.
func (s sourceFile) imports() []string {
	var paths []string
	for _, i := range s.ast.Imports {
		path, _ := strconv.Unquote(i.Path.Value)
		paths = append(paths, path)
	}
	return paths
}

var parsedSources []sourceFile

// sources returns the Go files of this module, except its tests. It parses them only once.
func sources(t *testing.T) []sourceFile {
	if parsedSources == nil {
		parsedSources = parseModule(t, false)
	}
	return parsedSources
}

// parseModule returns either the test files of this module, or all its other Go files.
func parseModule(t *testing.T, tests bool) []sourceFile {
	var list []sourceFile
	dir := moduleRoot(t)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		name = filepath.ToSlash(name)
		if d.IsDir() {
			_, nested := os.Stat(filepath.Join(path, "go.mod"))
			if name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || name == "bin" || nested == nil) {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") != tests {
			return nil
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		pkg := filepath.ToSlash(filepath.Dir(name))
		list = append(list, sourceFile{pkg: pkg, name: name, fset: fset, ast: file})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// within reports whether pkg is one of the given packages, or is a subdirectory of one of them.
func within(packages []string, pkg string) bool {
	return slices.ContainsFunc(packages, func(p string) bool {
		return p == pkg || strings.HasPrefix(pkg, p+"/")
	})
}

// packages returns the directories of this module's packages.
func packages(t *testing.T) []string {
	var dirs []string
	for _, s := range sources(t) {
		dirs = append(dirs, s.pkg)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// findIn returns the first group of a regular expression's first match in a file of this module.
func findIn(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(moduleRoot(t), file))
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(pattern).FindSubmatch(text)
	if m == nil {
		t.Fatalf("%s has no match for %s", file, pattern)
	}
	return string(m[1])
}
