package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	library "github.com/syncsh/syncsh/scripts"
)

// misspellings returns misspellings of a word, one for each kind of typo.
func misspellings(word string) []string {
	n := len(word) / 2
	return slices.DeleteFunc([]string{
		word[:len(word)-1], word + "s", strings.ToUpper(word[:1]) + word[1:], word[:n] + "q" + word[n+1:],
		word[:max(n-1, 0)] + word[n:n+1] + word[max(n-1, 0):n] + word[n+1:],
	}, func(typo string) bool { return typo == word || typo == "" })
}

// typos lists the kinds of typo to introduce. In each entry, the pattern's first group captures the
// word to replace, and the function misspell returns the wrong spellings to try.
var typos = []struct {
	pattern  *regexp.Regexp
	misspell func(string) []string
}{
	{regexp.MustCompile(`---@(\w+)`), misspellings},
	{regexp.MustCompile(`(---@)`), func(string) []string { return []string{"--@", "-- @", "----@", "---"} }},
	{regexp.MustCompile(`---@param (\w+)`), misspellings},
	{regexp.MustCompile(`---@(?:(?:param|field) \S+|return) (\w+)`), misspellings},
	{regexp.MustCompile(`object\(.*\b(strict) =`), misspellings},
	{regexp.MustCompile(`object\(.*\b(version) =`), misspellings},
	{regexp.MustCompile(`object\(.*\b(stepwise) =`), misspellings},
	{regexp.MustCompile(`function \w+:(init|migrate)\(`), misspellings},
	{regexp.MustCompile(`function \w+\.(replicated|query):`), misspellings},
}

// localMethodAnnotation matches text that starts at an annotation of a local method. A local method
// is one that is neither replicated nor a query. It runs in the client, so its annotations are not
// enforced.
var localMethodAnnotation = regexp.MustCompile(`^(---.*\n)+function \w+:`)

// TestTypos introduces typos into the annotations, options and special names of the example
// scripts. Each typo must be reported. An object declared with strict = true enforces its type
// annotations at run time, so a typo in an enforced annotation must make the deploy fail.
func TestTypos(t *testing.T) {
	files, _ := filepath.Glob("../../../examples/*/*.lua")
	nested, _ := filepath.Glob("../../../examples/*/*/*.lua")
	// Treat every lowercase name as a known object, because another example may define it.
	isKnownObject := func(name string) bool { return name == strings.ToLower(name) }
	mutants := 0
	for _, file := range slices.Concat(files, nested) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source := string(text)
		if !regexp.MustCompile(`(?m)^local \w+ = object\b`).MatchString(source) {
			continue
		}
		as := func(source string) []command.Script { return []command.Script{{Name: "s.lua", Source: source}} }
		if got := formatFindings(slices.Concat(Check(as(source), isKnownObject), Warnings(as(source)), Results(as(source)))) + loadError(t, as(source)); got != "" {
			t.Errorf("%s: %s", file, got)
			continue
		}
		for _, typo := range typos {
			for _, at := range typo.pattern.FindAllStringSubmatchIndex(source, -1) {
				line, _, _ := strings.Cut(source[at[0]:], "\n")
				enforced := strings.Contains(source, "strict = true") && strings.HasPrefix(line, "---@") && !strings.HasPrefix(line, "---@return") &&
					!localMethodAnnotation.MatchString(source[at[0]:])
				for _, wrong := range typo.misspell(source[at[2]:at[3]]) {
					if mutants++; mutants%effort.Pick(10, 2, 1) != 0 {
						continue
					}
					mutant := as(source[:at[2]] + wrong + source[at[3]:])
					if enforced && loadError(t, mutant) == "" || !enforced && len(Warnings(mutant)) == 0 && len(Check(mutant, isKnownObject)) == 0 {
						t.Errorf("%s: %q with %q in place of %q is accepted", file, line, wrong, source[at[2]:at[3]])
					}
				}
			}
		}
	}
	if mutants < 500 {
		t.Errorf("only %d mutants", mutants)
	}
	t.Log(mutants, "mutants")
}

var instanceOf = regexp.MustCompile(`object\("\w+", "(\w+)"\)`)

// loadError dry-runs a deploy of the scripts without linting them, and returns the error message,
// or "" on success. If the first script creates instances of built-in objects, the scripts of those
// objects are deployed too.
func loadError(t *testing.T, scripts []command.Script) string {
	for _, instance := range instanceOf.FindAllStringSubmatch(scripts[0].Source, -1) {
		if prototype, ok := library.Get(instance[1] + ".lua"); ok {
			scripts = append(scripts, prototype)
		}
	}
	d := codec.NewDecoder(luafsm.NewCurrent(luafsm.Options{}).DryRun(command.AppendDeploy(nil, 0, 0, scripts), 0, nil))
	r, err := command.DecodeResult(&d)
	if err != nil {
		t.Fatal(err)
	}
	return r.Message
}
