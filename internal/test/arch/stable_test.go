package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// machineSources returns the files of luafsm, and of every package of this module that it links.
func machineSources(t *testing.T) []sourceFile {
	linked := linkedBy(t, "luafsm")
	return slices.DeleteFunc(slices.Clone(sources(t)), func(s sourceFile) bool {
		return s.pkg != "luafsm" && linked[path.Join(module, s.pkg)] == ""
	})
}

func TestMachineLinksOnlyCorePackages(t *testing.T) {
	for _, s := range machineSources(t) {
		if corePackageOf(s.pkg) == "" {
			t.Errorf("%s: luafsm links this file, so its package must be among corePackages", s.name)
		}
	}
}

// unstableFunction matches the functions whose results follow Go's tables of Unicode, its choice of escapes, or
// its mistakes in long numerals. Packages that consist of such functions, like unicode and encoding/json,
// are not among coreImports.
var unstableFunction = regexp.MustCompile(`^(strconv\.((Append)?Quote\w*|IsPrint|IsGraphic|CanBackquote|ParseFloat)|` +
	`(strings|bytes)\.(To(Lower|Upper|Title)\w*|Title|EqualFold|Fields|FieldsSeq|TrimSpace))$`)

// unstableSyntax matches the same in a string: the verbs %q, %#v and %#U of fmt, and a regular
// expression's Unicode classes and case folding.
var unstableSyntax = regexp.MustCompile(`(^|[^%])(%%)*%([-+# 0-9.*\[\]]*q|#[vU])|\\[pP][{A-Z]|\(\?[a-zA-Z]*i[a-zA-Z]*[:)]`)

// safeUses lists the uses of unstable functions whose arguments every version treats alike.
var safeUses = map[string][]string{
	"internal/stable/number.go":       {"strconv.ParseFloat"},               // at most 800 digits before the point
	"internal/lua/lualib/format.go":   {"bytes.ToUpper", "strings.ToUpper"}, // formatted numbers
	"internal/lua/luacode/private.go": {"strings.EqualFold"},                // the names of gopher-lua's fields
}

// unstableUses calls report for each function or string in a file whose effect depends on the version of Go.
func unstableUses(file *ast.File, report func(at token.Pos, use string)) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if name := fmt.Sprint(n.X, ".", n.Sel); unstableFunction.MatchString(name) {
				report(n.Pos(), name)
			}
		case *ast.BasicLit:
			if text, _ := strconv.Unquote(n.Value); unstableSyntax.MatchString(text) {
				report(n.Pos(), n.Value)
			}
		}
		return true
	})
}

// Nodes that were built with different versions of Go must not diverge.
func TestMachineTextIsStable(t *testing.T) {
	for _, s := range machineSources(t) {
		unstableUses(s.ast, func(at token.Pos, use string) {
			if !slices.Contains(safeUses[s.name], use) {
				t.Errorf("%s: %s depends on the version of Go; use package internal/stable", s.fset.Position(at), use)
			}
		})
	}
}

func TestUnstableUsesAreDetected(t *testing.T) {
	for expression, want := range map[string]bool{
		`fmt.Errorf("no object %q", name)`: true,
		`fmt.Sprintf("%.64q", name)`:       true,
		`fmt.Sprintf("%#v", name)`:         true,
		"regexp.MustCompile(`\\pL+`)":      true,
		"regexp.MustCompile(`(?i)end`)":    true,
		`strconv.AppendQuote(b, name)`:     true,
		`strings.Map(strings.ToLower)`:     true,
		`bytes.TrimSpace(b)`:               true,
		`fmt.Errorf("%s lacks %%q", name)`: false,
		`strings.FieldsFunc(s, isComma)`:   false,
		`stable.Quote(name)`:               false,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "x.go", "package x\nvar _ = "+expression, 0)
		if err != nil {
			t.Fatal(err)
		}
		got := false
		unstableUses(file, func(token.Pos, string) { got = true })
		if got != want {
			t.Errorf("%s: reported is %t, want %t", expression, got, want)
		}
	}
}
