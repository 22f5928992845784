package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	_ "github.com/syncsh/syncsh/internal/test/uncached"
)

// TestA reaches the tier in a different way in each case, and TestB never does by itself.
func TestEveryPathToTheTier(t *testing.T) {
	write := func(name, source string) listedPackage {
		p := listedPackage{ImportPath: name, Name: name, Dir: t.TempDir(), TestGoFiles: []string{"a_test.go"}}
		source = "package " + name + `; import "` + tierSymbol.pkg + `"; ` + source
		if err := os.WriteFile(filepath.Join(p.Dir, "a_test.go"), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		return p
	}
	effort := listedPackage{ImportPath: tierSymbol.pkg, Name: "effort", Dir: "..", GoFiles: []string{"effort.go"}}
	browser := write("browser", `func Start() { effort.Integration(t) }; func Plain() {}`)
	one := []string{"TestA"}
	both := []string{"TestA", "TestB"}
	for source, want := range map[string][]string{
		`func TestA() { effort.Pick[int](1, 2, 3) }`:                                                        one,
		`func TestA() { f() }; func f() { f(); g() }; func g() { effort.Sample() }`:                         one,
		`func TestA() { run(cases) }; var cases = []func(){func() { effort.Quick() }}`:                      one,
		`func TestA() { use(open()) }; func open() *T[int]; func (*T[E]) Read() { effort.Quick() }`:         one,
		`func TestA() { outer{}.run() }; type outer struct{ inner }; func (inner) run() { effort.Quick() }`: one,
		`import "browser"; func TestA() { browser.Start() }`:                                                one,
		`import b "browser"; func TestA() { b.Start().Tab() }`:                                              one,
		`import . "browser"; func TestA() { Start() }`:                                                      one,
		`import "browser"; func TestA() { browser.Plain() }`:                                                nil,
		`func TestA() {}; func TestMain() { effort.IntegrationPackage("") }`:                                both,
		`func TestA() {}; func init() { seeds = effort.Pick(1, 2, 3) }`:                                     both,
	} {
		got, err := tieredTests([]listedPackage{write("p", source+"; func TestB() {}"), browser, effort})
		if err != nil || !slices.Equal(got["p"], want) {
			t.Errorf("%s: got %v (%v), want %v", source, got["p"], err, want)
		}
	}
}
