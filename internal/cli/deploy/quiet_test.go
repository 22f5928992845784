package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// expectQuiet checks scripts together with the built-in objects that they don't replace.
func expectQuiet(t *testing.T, where string, own []command.Script) {
	t.Helper()
	all := scripts.WithCron(own)
	for _, s := range scripts.All() {
		w, _ := lint.WordsOf(s.Source)
		isUsed := func(user command.Script) bool {
			words, _ := lint.WordsOf(user.Source)
			return countIn(words.Names, w.Objects)+countIn(words.Prototypes, w.Objects) > 0
		}
		isDefined := func(user command.Script) bool {
			words, _ := lint.WordsOf(user.Source)
			return user.Name == s.Name || countIn(words.Objects, w.Objects) > 0
		}
		if slices.ContainsFunc(own, isUsed) && !slices.ContainsFunc(own, isDefined) {
			all, _ = WithModules(append(all, s), s, t.TempDir())
		}
	}
	for _, d := range Check(all, diag.Policy{}) {
		t.Errorf("%s: %v", where, d)
	}
}

func TestBuiltinObjectsAreQuiet(t *testing.T) {
	effort.Long(t)
	for _, s := range effort.Sample(scripts.All(), 4, 1) {
		own, err := WithModules([]command.Script{s}, s, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		expectQuiet(t, s.Name, own)
	}
}

func TestExamplesAreQuiet(t *testing.T) {
	effort.Long(t)
	dirs, _ := filepath.Glob("../../../examples/*")
	checked := 0
	for _, dir := range append(dirs, "../../../examples/ledger/v2") {
		files, err := Expand([]string{dir})
		if info, _ := os.Stat(dir); err != nil || !info.IsDir() { // it uses only built-in objects
			continue
		}
		own, err := ReadScripts(files)
		if err != nil {
			t.Fatal(err)
		}
		expectQuiet(t, dir, own)
		checked++
	}
	if checked < 8 {
		t.Errorf("only %d examples were checked", checked)
	}
}

var snippet = regexp.MustCompile("(?s)```lua\n(-- (\\S+\\.lua)\\b.*?)```")

// Each script or module in the manual is checked along with the earlier ones on its page.
func TestManualIsQuiet(t *testing.T) {
	effort.Long(t)
	pages, _ := filepath.Glob("../../../docs/*.md")
	reference, _ := filepath.Glob("../../../docs/reference/*.md")
	pages = append(pages, reference...)
	checked := 0
	for _, page := range append(pages, "../../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		var own []command.Script
		for _, m := range snippet.FindAllStringSubmatch(string(text), -1) {
			s := command.Script{Name: filepath.Base(m[2]), Source: m[1]}
			if onPurpose := s.Name == "wrong.lua" || s.Name == "bad.lua"; onPurpose || lint.NamedAsSpec(s.Name) || (!lint.DefinesObjects(s.Source) && !OnlyModule(s)) {
				continue
			}
			own = append(slices.DeleteFunc(own, func(earlier command.Script) bool { return earlier.Name == s.Name }), s)
			if lint.DefinesObjects(s.Source) {
				expectQuiet(t, filepath.Base(page), own)
				checked++
			}
		}
	}
	if checked < 15 {
		t.Errorf("only %d scripts were checked", checked)
	}
}
