package shell_test

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/luafsm"
)

// Every built-in function, whether for client code or for methods, has a line of help. The manual
// must also mention each function that methods can use.
func TestBuiltinsAreDocumented(t *testing.T) {
	f, out := shelltest.New(), shelltest.NewBuffer()
	s := shell.New(shell.Config{Cluster: f, Out: out, Err: out})
	defer s.Close()
	const list = `
for name, v in pairs(_G) do
  if type(v) == "function" then print(name) end
  if type(v) == "table" and v ~= _G then
    for field, f in pairs(v) do if type(f) == "function" then print(name .. "." .. field) end end
  end
end`
	if err := s.Input(context.Background(), "input", 1, list); err != nil {
		t.Fatal(err)
	}
	isPrivate := regexp.MustCompile(`^[^A-Za-z]|\._`)
	there := slices.DeleteFunc(strings.Fields(out.Take()), isPrivate.MatchString)
	var manual []byte
	for _, page := range []string{"LUA.md", "reference/LIBRARY.md"} {
		text, err := os.ReadFile("../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}
		manual = append(manual, text...)
	}
	for _, name := range luafsm.Functions() {
		there = append(there, name)
		short := name[strings.LastIndexByte(name, '.')+1:]
		if !regexp.MustCompile("`[^`\n]*\\b" + short + "\\b[^`\n]*`").Match(manual) {
			t.Errorf("neither docs/LUA.md nor docs/reference/LIBRARY.md names %s", name)
		}
	}
	there = append(there, "object")
	slices.Sort(there)
	if there, listed := slices.Compact(there), shell.Builtins(); !slices.Equal(there, listed) {
		for _, name := range there {
			if !slices.Contains(listed, name) {
				t.Errorf("%s has no help", name)
			}
		}
		for _, name := range listed {
			if !slices.Contains(there, name) {
				t.Errorf("%s has help and does not exist", name)
			}
		}
	}
}

// The help topic "for" shows a table that compares Lua with Python. Every example in its Lua column
// must run without an error.
func TestPrimer(t *testing.T) {
	f, out := shelltest.New(), shelltest.NewBuffer()
	s := shell.New(shell.Config{Cluster: f, Out: out, Err: out})
	defer s.Close()
	ctx := context.Background()
	if err := s.Help(ctx, "for"); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.Take()), "\n")
	column := strings.Index(lines[0], "PYTHON")
	script := "local a, k function f() end function g() end function h() end\n"
	for _, line := range lines[1 : len(lines)-1] {
		script += strings.NewReplacer(`error("wrong")`, `pcall(error, "wrong")`, "while", "x = 3 while").Replace(line[:column]) + "\n"
	}
	if err := s.Input(ctx, "input", 1, script); err != nil || len(lines) < 20 {
		t.Fatalf("%v in\n%s", err, script)
	}
}
