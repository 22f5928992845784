package spec

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// LeftOut returns the files under the directories in paths that may hold tests but are not in
// files. notRun lists the specs among them. unrecognized lists misnamed specs, files with tests in
// another form, and other files in a spec directory that have no apparent purpose.
// notRun also has the specs of the scripts in paths. If a directory is too large to search, notRun has DIR/...
func LeftOut(paths []string, files []*File) (notRun, unrecognized []string) {
	known := map[string]bool{}
	isNew := func(path string) bool {
		abs, _ := filepath.Abs(path) // Load has used the same directory
		was := known[abs]
		known[abs] = true
		return !was
	}
	for _, f := range files {
		isNew(f.Path)
	}
	for _, script := range paths {
		if stem, isLua := strings.CutSuffix(script, ".lua"); isLua && !namedAsSpec(script) {
			own, _ := namesakes(stem) // it returns what it could list
			for _, path := range own {
				if _, err := os.Stat(path); err == nil && isNew(path) {
					notRun = append(notRun, path)
				}
			}
		}
	}
	for _, dir := range paths {
		below, complete := deploy.FilesBelow(dir)
		for _, path := range below {
			switch {
			case !isNew(path):
			case holdsTests(path):
				notRun = append(notRun, path)
			case misnamedSpec.MatchString(filepath.Base(path)),
				filepath.Base(path) == specDir, // such as a broken link to the directory
				(inSpecDir(dir, path) && specLike.MatchString(filepath.Base(path)) || resemblesTests(path)) && !supports(path, files):
				unrecognized = append(unrecognized, path)
			}
		}
		if !complete {
			notRun = append(notRun, filepath.Join(dir, "..."))
		}
	}
	return notRun, unrecognized
}

// specLike matches the names of Lua files, and of specs whose extension is missing or mistyped. It
// does not match test data, such as orders.csv.
var specLike = regexp.MustCompile(`(?i)\.lua\b|_(spec|test)(\.lu\w*|\.txt)?$`)

// misnamedSpec matches the names that suggest a spec in any directory, such as a_spec.lua.txt and
// a-spec.lua. It does not match an editor's backup.
var misnamedSpec = regexp.MustCompile(`(?i)[-_.]specs?\.lua?(\.txt)?$|_test\.lua?(\.txt)?$`)

var (
	// testName matches the names that other frameworks give to test files, such as test_stock.lua.
	testName = regexp.MustCompile(`(?i)^(test|spec)s?[-_.]`)
	// testCode matches an assertion, and the start of a test in other frameworks.
	testCode = regexp.MustCompile(`(?m)^[^-\n]*\bt:(equal|differ|truthy|falsy|near|fails|eventually)\s*\(|^(describe|it|_G\.test)\s*\(?\s*["']|^function\s+[Tt]est[_A-Z]`)
)

// resemblesTests reports whether a Lua file that is not a spec seems to hold tests, judging by its
// name, its code, or a module of it that calls test.
func resemblesTests(path string) bool {
	name := filepath.Base(path)
	if !strings.HasSuffix(name, ".lua") {
		return false
	}
	source, _ := os.ReadFile(path) // if it is unreadable, its name decides
	// Definitions for an editor declare the assertions.
	if deploy.OnlyDefinitions(source) {
		return false
	}
	if testName.MatchString(name) || testCode.Match(source) {
		return true
	}
	modules, _ := deploy.WithModules(nil, command.Script{Name: name, Source: string(source)}, filepath.Dir(path))
	return slices.ContainsFunc(modules, func(m command.Script) bool {
		callsTest, _ := isSpec(m.Name, m.Source)
		return callsTest
	})
}

// inSpecDir reports whether dir, or a directory between it and path, is a spec directory.
func inSpecDir(dir, path string) bool {
	abs, _ := filepath.Abs(dir)
	rel, _ := filepath.Rel(dir, filepath.Dir(path)) // path was found in dir
	return filepath.Base(abs) == specDir || slices.Contains(strings.Split(rel, string(filepath.Separator)), specDir)
}

// supports reports whether the specs use a file: it is a script or a module, or a spec names it, as
// in require("spec.setup").
func supports(path string, specs []*File) bool {
	stem, isLua := strings.CutSuffix(filepath.Base(path), ".lua")
	if !isLua {
		return false
	}
	source, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	named := regexp.MustCompile(`\b(require|dofile|loadfile)\b.*["'./]` + regexp.QuoteMeta(strings.ToValidUTF8(stem, "?")) + `(\.lua)?["']`)
	return deploy.DefinesObjects(string(source)) || deploy.OnlyInstances(string(source)) ||
		lint.IsModule(command.Script{Name: "spec.lua", Source: string(source)}) ||
		slices.ContainsFunc(specs, func(f *File) bool { return named.MatchString(f.Source) })
}

// testFunction matches the definition of a function that other frameworks would run because of its
// name, such as test_b, testB or TestStock:testB. One of its groups is the name's last part.
var testFunction = regexp.MustCompile(`^\s*(?:local\s+)?(?:function\s+(?:Test\w*[.:])?([Tt]est[_A-Z0-9]\w*)\s*\(|([Tt]est[_A-Z0-9]\w*)\s*=\s*function\b)`)

// hookFunction is like testFunction, for the functions that other frameworks run around each test.
var hookFunction = regexp.MustCompile(`(?i)^\s*(?:local\s+)?(?:function\s+(` + hookName + `)\s*\(|(` + hookName + `)\s*=\s*function\b)`)

const hookName = `set_?up|tear_?down|(?:before|after)_?(?:each|all)`

// checkStrayTests warns about the top-level functions of a spec that are named like tests or hooks,
// and that the spec mentions nowhere else.
func (p *testRun) checkStrayTests(spec *lua.FunctionProto) {
	lines := strings.Split(p.file.Source, "\n")
	for _, fn := range spec.FunctionPrototypes {
		if fn.LineDefined < 1 || fn.LineDefined > len(lines) {
			continue
		}
		match, advice := testFunction.FindStringSubmatch(lines[fn.LineDefined-1]), "to make it a test, pass it to test(name, f)"
		if match == nil {
			match, advice = hookFunction.FindStringSubmatch(lines[fn.LineDefined-1]), "call it in each test"
		}
		if match == nil {
			continue
		}
		name := match[1] + match[2]
		if mentions(p.file.Source, name) == 1 {
			p.warn(fmt.Sprintf("%s:%d: the function %s is never run; %s", p.file.Path, fn.LineDefined, name, advice))
		}
	}
}

// mentions counts the identifiers with this name in Lua code.
func mentions(source, name string) (n int) {
	for _, t := range luacode.Tokens(strings.TrimPrefix(source, "\ufeff")) {
		if t.Type == parse.TIdent && t.Str == name {
			n++
		}
	}
	return n
}
