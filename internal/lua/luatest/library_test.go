package luatest

import (
	"os"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// libraryFile lists Lua expressions, each followed by an arrow and its result in Lua 5.1. Running
// the tests with -update rewrites those results.
const libraryFile = "testdata/library.txt"

const arrow = " --> "

// expressionProgram returns a program that evaluates the Lua expression e and returns its values as
// a string. If the expression raises an error, the program returns just "error", because the tests
// don't compare error messages.
func expressionProgram(e string) Program {
	return Program{Lines: strings.Split(`local X = object "p"
function X:init() end
local function quoted(c) return "\\" .. c:byte() end
local function show(ok, ...)
  if not ok then return "error" end
  local s = {}
  for i = 1, select("#", ...) do
    local v = select(i, ...)
    s[i] = type(v) == "string" and '"' .. v:gsub('[^ -~]', quoted) .. '"' or v ~= v and "nan" or type(v) == "table" and "table" or type(v) == "function" and "function" or tostring(v)
  end
  return table.concat(s, ", ")
end
function X.kind:run(...)
  return show(pcall(function(...) return `+e+` end))
end`, "\n")}
}

func TestLibrary(t *testing.T) {
	effort.Long(t)
	content, err := os.ReadFile(libraryFile)
	if err != nil {
		t.Fatal(err)
	}
	j := newComparer(t)
	defer j.close()
	lines := strings.Split(string(content), "\n")
	for i, line := range lines {
		e, want, _ := strings.Cut(line, arrow)
		if e == "" || strings.HasPrefix(e, "-- ") {
			continue
		}
		p := expressionProgram(e)
		if *update {
			want = j.runInRealLua(p)
			lines[i] = e + arrow + want
		}
		methods, clients := want, want
		for _, d := range differences {
			if other, ok := d.wantResults[e]; ok && d.appliesTo(inMethods) {
				methods = other
			}
			if other, ok := d.wantResults[e]; ok && d.appliesTo(inClientCode) {
				clients = other
			}
		}
		if v := j.runInSyncsh(p, want); v.replicated != methods || v.query != methods || v.client != clients {
			t.Errorf("%s\n%vthe list of differences says %s, and %s in client code", e, v, methods, clients)
		}
	}
	if *update {
		if err := os.WriteFile(libraryFile, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
