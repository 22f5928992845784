package client

import (
	"bytes"
	"flag"
	"fmt"
	"go/ast"
	"go/doc"
	"go/format"
	"go/parser"
	"go/printer"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the definitions in the comments of types.go")

// aliasPattern matches a type alias in types.go that refers to an internal type. The doc comment of
// such an alias ends with a copy of the internal type's definition, and the match includes that
// copy.
var aliasPattern = regexp.MustCompile(`(?m)(?:^//(?:\t.*)?\n)*^type (\w+) = (command|wire)\.(\w+)$`)

func TestAliasesShowTheirDefinitions(t *testing.T) {
	source, err := os.ReadFile("types.go")
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]*definitions{"command": readDefinitions(t, "command"), "wire": readDefinitions(t, "wire")}
	for _, m := range aliasPattern.FindAllStringSubmatch(string(source), -1) {
		packages[m[2]].aliasNames[m[3]] = m[1]
	}
	want := aliasPattern.ReplaceAllStringFunc(string(source), func(old string) string {
		m := aliasPattern.FindStringSubmatch(old)
		comment := "//\n"
		for line := range strings.Lines(packages[m[2]].typeSource(t, m[3])) {
			comment += strings.TrimSpace("//\t"+line) + "\n"
		}
		return fmt.Sprintf("%stype %s = %s.%s", comment, m[1], m[2], m[3])
	})
	if *update {
		if err := os.WriteFile("types.go", []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(source) {
		t.Error("the definitions in types.go are out of date: run make docs")
	}

	files, _ := filepath.Glob("*.go")
	for _, name := range files {
		if other, _ := os.ReadFile(name); name != "types.go" && !strings.HasSuffix(name, "_test.go") && aliasPattern.Match(other) {
			t.Errorf("%s declares an alias of an internal type: move it to types.go", name)
		}
	}
}

// definitions holds the parsed source of the exported types of an internal package, from which the
// test generates the doc comments of their aliases in types.go.
type definitions struct {
	fset       *token.FileSet
	types      map[string]*doc.Type
	aliasNames map[string]string // maps a type's internal name to its name in package client
}

func readDefinitions(t *testing.T, pkg string) *definitions {
	d := &definitions{token.NewFileSet(), map[string]*doc.Type{}, map[string]string{}}
	names, _ := filepath.Glob("../internal/" + pkg + "/*.go")
	var files []*ast.File
	for _, name := range names {
		f, err := parser.ParseFile(d.fset, name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	p, err := doc.NewFromFiles(d.fset, files, pkg)
	if err != nil {
		t.Fatal(err)
	}
	for _, typ := range p.Types {
		d.types[typ.Name] = typ
	}
	return d
}

// typeSource returns the Go source of the named type, without field tags, followed by the
// declarations of its methods. It also includes the internal types that the fields refer to, unless
// package client has an alias for them.
func (d *definitions) typeSource(t *testing.T, name string) string {
	var b bytes.Buffer
	for queue, i := []string{name}, 0; i < len(queue); i++ {
		spec := d.types[queue[i]].Decl.Specs[0].(*ast.TypeSpec)
		ast.Inspect(spec, func(n ast.Node) bool {
			if f, ok := n.(*ast.Field); ok {
				f.Tag = nil
				ast.Inspect(f.Type, func(n ast.Node) bool {
					if id, ok := n.(*ast.Ident); ok && d.types[id.Name] != nil && d.aliasNames[id.Name] == "" && !slices.Contains(queue, id.Name) {
						queue = append(queue, id.Name)
					}
					return true
				})
			}
			return true
		})
		b.WriteString("\n\ntype ")
		printer.Fprint(&b, d.fset, spec)
		b.WriteString("\n")
		for _, m := range d.types[queue[i]].Methods {
			if i == 0 {
				b.WriteString("\n")
				printer.Fprint(&b, d.fset, m.Decl)
			}
		}
	}
	text := b.String()
	for internal, public := range d.aliasNames {
		text = regexp.MustCompile(`\b`+internal+`\b`).ReplaceAllString(text, public)
	}
	formatted, err := format.Source([]byte(strings.TrimSpace(text)))
	if err != nil {
		t.Fatal(err)
	}
	return string(formatted)
}
