package shell

import (
	"os"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

const portableModule = `local M = {engine = jit and "luajit" or "plain"}
function M.probe() return jit, _G.jit, loadstring("return jit")(), _ end
function M.count() return counter:get() end
function M.later() return later:get() end
function M.save(value) counter:inc(vlaue) end
function M.quiet() return not DEBUG end
function M.call(f) f() end
return M`

// withPortableModule returns a session whose global m is that module, and a function that
// returns the output or the error of an input.
func withPortableModule(t *testing.T, f *shelltest.Cluster) (*Session, func(string) string) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("portable.lua", []byte(portableModule), 0o600); err != nil {
		t.Fatal(err)
	}
	s, out := newTestSession(t, f)
	input := func(code string) string {
		if err := s.Input(t.Context(), "stdin", 1, code); err != nil {
			return err.Error()
		}
		return strings.Join(strings.Fields(out.Take()), " ")
	}
	if got := input(`m = require "portable" return m.engine`); got != "plain" {
		t.Fatalf("loading the module: got %q, want plain", got)
	}
	return s, input
}

func TestProbedGlobalIsNilOnlyInModule(t *testing.T) {
	_, input := withPortableModule(t, shelltest.New())
	for code, want := range map[string]string{
		`m.probe()`:                           "nil nil nil nil",
		`m.count()`:                           "0",
		`jit`:                                 "stdin:1: no object or variable 'jit'",
		`loadstring("return jit")()`:          "chunk:1: no object or variable 'jit'",
		`m.call(function() countr:inc() end)`: "stdin:1: no object or variable 'countr'; did you mean 'counter'?",
	} {
		if got := input(code); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

func TestUnknownGlobalInModule(t *testing.T) {
	f := shelltest.New()
	_, input := withPortableModule(t, f)
	expect := func(code, want string) {
		t.Helper()
		if got := input(code); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
	expect(`m.save(5)`, "no object or variable 'vlaue'")
	expect(`m.count()`, "0")
	expect(`m.quiet()`, "assign DEBUG = nil before the module reads it")
	expect(`DEBUG = nil return m.quiet()`, "true")
	f.Create("later", "counter")
	expect(`"got " .. m.later()`, "got 0")
}

func TestProbeMakesNoRequest(t *testing.T) {
	f := shelltest.New()
	_, input := withPortableModule(t, f)
	input(`m.count()`)
	before := len(f.Asked())
	input(`m.probe()`)
	if len(f.Asked()) != before {
		t.Errorf("got the requests %v, want none", f.Asked()[before:])
	}
}

func TestPortableModuleInLocalMethod(t *testing.T) {
	f := shelltest.New()
	_, _, err := f.Deploy(t.Context(), []command.Script{
		{Name: "engine.lua", Source: `return {name = jit and "luajit" or "plain"}`},
		{Name: "pages.lua", Source: `local engine = require "engine"
			local Pages = object "pages"
			function Pages:engine() return engine.name end`},
	})
	if err != nil {
		t.Fatal(err)
	}
	s, out := newTestSession(t, f)
	err = s.Input(t.Context(), "stdin", 1, `pages:engine()`)
	if got := out.Take(); err != nil || got != "plain\n" {
		t.Errorf("got %q, %v, want plain", got, err)
	}
}

// Debian's libraries, which internal/lua/luatest runs in replicated code, also work as a client's modules.
func TestRealLibrariesAsModules(t *testing.T) {
	for name, usage := range map[string]string{
		"ansicolors": `lib("%{red}stop")`,
		"basexx":     `lib.to_base64("hello")`,
		"binaryheap": `lib.minUnique():insert(1, "a")`,
		"fifo":       `lib("a", "b"):pop()`,
		"inspect":    `lib({1, a = {b = true}})`,
	} {
		source, err := os.ReadFile("/usr/share/lua/5.1/" + name + ".lua")
		if err != nil {
			t.Skipf("skipped: %v (Debian: apt-get install lua-%s)", err, name)
		}
		t.Chdir(t.TempDir())
		if err := os.WriteFile(name+".lua", source, 0o600); err != nil {
			t.Fatal(err)
		}
		s, _ := newTestSession(t, shelltest.New())
		if err := s.Input(t.Context(), "stdin", 1, `local lib = require "`+name+`" `+usage); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
