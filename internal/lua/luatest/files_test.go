package luatest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// luaFiles lists the test files, shipped with gopher-lua, that cover Lua 5.1 and goto. The rest of
// gopher-lua's test files are left out, because they check gopher-lua's own error messages, use
// files and processes, or need a special test build of Lua.
var luaFiles = []string{
	"_lua5.1-tests/calls.lua", "_lua5.1-tests/closure.lua", "_lua5.1-tests/constructs.lua", "_lua5.1-tests/events.lua",
	"_lua5.1-tests/literals.lua", "_lua5.1-tests/locals.lua", "_lua5.1-tests/math.lua", "_lua5.1-tests/nextvar.lua",
	"_lua5.1-tests/pm.lua", "_lua5.1-tests/sort.lua", "_lua5.1-tests/strings.lua", "_lua5.1-tests/vararg.lua",
	"_glua-tests/coroutine.lua", "_glua-tests/goto.lua", "_glua-tests/table.lua",
}

// TestLuaFiles runs the files of Lua's own test suite. It skips the lines that depend on a known
// difference from Lua, which differences_test.go lists.
func TestLuaFiles(t *testing.T) {
	effort.Integration(t)
	dir, err := exec.Command("go", "list", "-json=false", "-m", "-f", "{{.Dir}}", "github.com/yuin/gopher-lua").Output()
	if err != nil {
		t.Skipf("skipped: go does not say where gopher-lua is: %v", err)
	}
	j := newComparer(t)
	defer j.close()
	for _, name := range luaFiles {
		source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), filepath.FromSlash(name)))
		if err != nil {
			t.Fatal(err)
		}
		if got := j.client.runChunk("collectgarbage = function() end " + blankSkippedLines(t, string(source), name, inClientCode)); strings.Contains(got, errorPrefix) {
			t.Errorf("%s in client code: %s", name, got)
		}
		if strings.Contains(name, "coroutine") {
			continue
		}
		// Methods can't assign globals. To run the file in a method, wrap it in a function that
		// declares the file's globals as locals.
		source = []byte(blankSkippedLines(t, string(source), name, inMethods))
		for env, method := range map[Environment]string{Replicated: "replicated", Query: "query"} {
			script := fmt.Sprintf("local X = object 'p' function X.%s:run(...) local function all(...) local %s do %s\nend end all(...) return 'passed' end",
				method, strings.Join(globalsOf(string(source)), ", "), source)
			if got := j.machine.run(env, script); got != "passed" {
				t.Errorf("%s as %s: %s", name, method, got)
			}
		}
	}
}

// blankSkippedLines takes the source of a file from Lua's test suite, and empties the lines that
// would fail because syncsh is known to differ from Lua. differences_test.go lists those lines.
// Only the differences that apply to the target scope (methods or client code) are considered.
func blankSkippedLines(t *testing.T, source, fileName string, target scope) string {
	lines := strings.Split(source, "\n")
	for _, d := range differences {
		if !d.appliesTo(target) {
			continue
		}
		for part := range strings.FieldsSeq(d.skipLines[fileName]) {
			from, to := 0, 0
			if n, _ := fmt.Sscanf(part, "%d-%d", &from, &to); n == 1 {
				to = from
			}
			if from < 1 || to > len(lines) {
				t.Fatalf("%s has no lines %s", fileName, part)
			}
			clear(lines[from-1 : to])
		}
	}
	return strings.Join(lines, "\n")
}

var assignmentPattern = regexp.MustCompile(`(?m)(?:^|[;\s])(local\s+)?([A-Za-z_]\w*(?:\s*,\s*[A-Za-z_]\w*)*)\s*=[^=]|(?:^|[;\s])function\s+([A-Za-z_]\w*)\s*\(`)

// globalsOf returns the names of the global variables that the Lua source assigns, that is, the
// names that it assigns without the keyword "local".
func globalsOf(source string) []string {
	names := []string{"_"}
	for _, m := range assignmentPattern.FindAllStringSubmatch(source, -1) {
		if m[1] == "" {
			names = append(names, regexp.MustCompile(`\w+`).FindAllString(m[2]+m[3], -1)...)
		}
	}
	slices.Sort(names)
	// The regular expression also matches some names that are not the file's own globals, such as
	// table fields. Remove those that must not be declared as locals.
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return slices.Contains([]string{"math", "string", "table", "end"}, name)
	})
}
