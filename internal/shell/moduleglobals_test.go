package shell

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

const portableModule = `local M = {engine = jit and "luajit" or "plain"}
function M.probe() return jit, _G.jit, loadstring("return jit")(), _ end
function M.count() return counter:get() end
function M.later() return later and later:get() end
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

func TestUnknownGlobalIsNilOnlyInModule(t *testing.T) {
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

func TestModuleAsksOnceASecond(t *testing.T) {
	f := shelltest.New()
	s, input := withPortableModule(t, f)
	before, began := len(f.Asked()), time.Now()
	if got := input(`for i = 1, 1000 do assert(m.later() == nil) end`); got != "" {
		t.Fatal(got)
	}
	if got, most := len(f.Asked())-before, 1+int(time.Since(began)/recheckEvery); got > most {
		t.Errorf("got %d queries, want at most %d", got, most)
	}

	f.Create("later", "counter")
	s.absent.until["later"] = s.absent.until["later"].Add(-recheckEvery)
	if got := input(`m.later()`); got != "0" {
		t.Errorf("a second after another client created the object: got %q, want 0", got)
	}
}

func TestModuleWorksWithoutLeader(t *testing.T) {
	f := shelltest.New()
	f.Alone = true
	_, input := withPortableModule(t, f)
	if got := input(`m.later()`); got != "nil" {
		t.Errorf("got %q, want nil", got)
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

// A module's test of an optional global waits for the cluster, so callbacks run in the middle of a
// statement. Either remedy of LIBRARY.md prevents the request, and so also its failure in an outage.
func TestOptionalGlobalInModule(t *testing.T) {
	const sum = `local money = require "money"
		local total = 0
		for i = 1, 5 do counter.async:inc(1, function() total = total + money.cents(1) done = done + 1 end) end
		while done < 5 do sleep(0.001) end
		return total`
	for _, c := range []struct {
		setup, test string
		asks        bool
	}{
		{``, `DEBUG`, true},
		{`DEBUG = nil`, `DEBUG`, false},
		{``, `rawget(_G, "DEBUG")`, false},
	} {
		t.Chdir(t.TempDir())
		module := `return {cents = function(amount) if ` + c.test + ` then print(amount) end return amount * 100 end}`
		if err := os.WriteFile("money.lua", []byte(module), 0o600); err != nil {
			t.Fatal(err)
		}
		f := shelltest.New()
		s, out := newTestSession(t, f)
		if err := s.Refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
		before := len(f.Asked())
		if err := s.Input(t.Context(), "stdin", 1, "done = 0 "+c.setup+"\n"+sum); err != nil {
			t.Fatal(err)
		}
		if asked := len(f.Asked()) > before; asked != c.asks {
			t.Errorf("%+v: asked the cluster: %v", c, asked)
		}
		if got := out.Take(); !c.asks && got != "500\n" {
			t.Errorf("%+v: got the total %q, want 500", c, got)
		}
	}
}
