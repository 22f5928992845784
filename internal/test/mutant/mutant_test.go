package mutant

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each mutant injects a bug by replacing a line of source code, so that line must still exist. If
// you change such a line, update the mutant too.
func TestMutantsMatchTheSource(t *testing.T) {
	sources, err := Sources(func(file string) ([]byte, error) { return os.ReadFile(filepath.Join("../../..", file)) })
	if err != nil {
		t.Fatal(err)
	}
	if len(sources) < 10 || len(Names()) < 47 {
		t.Errorf("%d bugs in %d files", len(Names()), len(sources))
	}
	planted := ""
	for file, source := range sources {
		planted += source
		if _, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution); err != nil {
			t.Error(err)
		}
	}
	for _, bug := range Names() {
		if !strings.Contains(planted, `mutant.On("`+bug+`")`) {
			t.Errorf("%s is never there", bug)
		}
	}
}

func TestLinesThatMoved(t *testing.T) {
	const source = "package x\n\nfunc f() {\n\ta()\n\tb()\n}\n"
	got, err := change(source, []edit{{"one", "x.go", "\tb()\n", "\tc()\n"}, {"two", "x.go", "\ta()\n", ""}})
	if want := "package x; import \"" + importPath + "\"\n\nfunc f() {\n\tc()\n}\n"; err != nil || got != want {
		t.Errorf("%q, %v", got, err)
	}
	for name, list := range map[string][]edit{
		"gone":           {{"one", "x.go", "\tz()\n", ""}},
		"part of a line": {{"one", "x.go", "a()\n", ""}},
		"the same line":  {{"one", "x.go", "\ta()\n", ""}, {"two", "x.go", "\ta()\n\tb()\n", ""}},
	} {
		if got, err := change(source, list); err == nil {
			t.Errorf("%s: %q", name, got)
		}
	}
	if _, err := change(source+"\ta()\n", []edit{{"one", "x.go", "\ta()\n", ""}}); err == nil {
		t.Error("lines that are there twice were replaced")
	}
}
