package spec

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// typoSites match the places in a Lua client script where a typo should be detected: method names,
// function names, option keys, and strings that name an error or a permission. The first capture
// group of each pattern is the name. Other literals are left out because any spelling is valid
// data, and so are field reads, because a missing field is just nil in Lua.
var typoSites = []*regexp.Regexp{
	regexp.MustCompile(`\w[:.]([a-z_]+)\(`),
	regexp.MustCompile(`[ (]([a-z]+)[({]`),
	regexp.MustCompile(`[{,] ?([a-z_]+) = `),
	regexp.MustCompile(`fails\("([^"]+)"`),
	regexp.MustCompile(`"(call):`),
}

// misspeltVariants returns copies of a Lua script that each have one name misspelt. The map's keys
// describe the changes. Each name yields at most two copies: one for its first occurrence inside a
// call of t:fails (which expects an error), and one for its first occurrence elsewhere.
func misspeltVariants(source string) map[string]string {
	variants, seen := map[string]string{}, map[string]bool{}
	for _, site := range typoSites {
		for _, m := range site.FindAllStringSubmatchIndex(source, -1) {
			start := strings.LastIndexByte(source[:m[2]], '\n') + 1
			before, name := source[start:m[2]], source[m[2]:m[3]]
			key := fmt.Sprint(name, strings.Contains(before, "t:fails"))
			if !seen[key] && !strings.Contains(before, "--") && name != "function" {
				seen[key] = true
				variants[before+name+"x"] = source[:m[3]] + "x" + source[m[3]:]
			}
		}
	}
	return variants
}

// asSpec returns a Lua test that runs the setup code and then the given client script. The test
// kills the client after 10 simulated seconds, because a worker script may never end.
func asSpec(setup, script string) string {
	return "test('script', function(t) " + setup + `
local c, done = t:client(), false
c:start(function()
` + script + `
done = true end)
for _ = 1, 10 do if not done then t:sleep(1) end end
c:kill()
end)`
}

// clientExamples maps each client script of the examples to the Lua code that must run before it.
var clientExamples = map[string]string{
	"cron/app.lua":         `args = {"a", "2", "0.1"} cron:begin(0.5)`,
	"jobs/worker.lua":      `args = {"a", "0.1"} queue:configure({tries = 2}) queue:put("letters") queue:put("broken")`,
	"ledger/bill.lua":      `args = {"2026-11"} for i = 1, 60 do billing.async:pay(("c%02d"):format(i), 7, "p" .. i) end billing:income()`,
	"ledger/customers.lua": ``,
	"ledger/load.lua":      `args = {"stop"} local n = 0 io.open = function() n = n + 1 return n == 3 end`,
}

// The test misspells one name at a time in the examples' specs and client scripts. Each typo must
// either be reported or leave the behaviour unchanged. If a script catches the error and prints it,
// that counts as reporting it.
func TestTyposInExamples(t *testing.T) {
	const root = "../../../"
	read := func(path string) string {
		source, err := os.ReadFile(root + path)
		if err != nil {
			t.Fatal(err)
		}
		return string(source)
	}
	specs := map[string]string{}
	for _, path := range []string{"examples/ledger/billing_spec.lua", "examples/outbox/payments_spec.lua", "cmd/syncsh/project/votes_spec.lua"} {
		specs[path] = read(path)
	}
	for path, setup := range clientExamples {
		specs["examples/"+path] = asSpec(setup, read("examples/"+path))
	}
	count := 0
	for path, source := range specs {
		f := &File{Path: filepath.Join(root, filepath.Dir(path), "typo_spec.lua"), Source: source}
		if err := f.choose(nil, nil, project{}); err != nil {
			t.Fatal(err)
		}
		c := defaultConfig(0)
		c.Verbose = true
		if !namedAsSpec(path) {
			c.Nodes = 1 // a single node makes the many runs faster
		}
		behaviour := func(source string) (output string, reported bool) {
			f.Source = source
			r, err := c.Run(t.Context(), []*File{f}, nil)
			if err != nil {
				return err.Error(), true
			}
			for _, test := range r.Tests {
				output += fmt.Sprintln(test.Output, test.Message, test.Warnings, test.Seconds)
				reported = reported || !test.Passed || len(test.Warnings) > 0 || mentionsTypo.MatchString(test.Output)
			}
			return output, reported
		}
		original, reported := behaviour(source)
		if reported {
			t.Fatalf("%s: %s", path, original)
		}
		mutants := misspeltVariants(source)
		count += len(mutants)
		for _, typo := range effort.Sample(slices.Sorted(maps.Keys(mutants)), 40, 5) {
			if got, reported := behaviour(mutants[typo]); !reported && got != original {
				t.Errorf("%s: %s is not reported:\n%s", path, typo, got)
			}
		}
	}
	if t.Logf("%d mutants", count); count < 100 {
		t.Error("too few mutants")
	}
}

var mentionsTypo = regexp.MustCompile(`'\w+x'`)
