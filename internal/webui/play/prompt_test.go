package play

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// collectFunctions walks every value that Lua code can reach from v, and records the names of
// the functions.
func collectFunctions(l *lua.LState, path string, v lua.LValue, seen map[lua.LValue]bool, found map[string]bool) {
	switch v := v.(type) {
	case *lua.LTable:
		if seen[v] {
			return
		}
		seen[v] = true
		v.ForEach(func(k, x lua.LValue) { collectFunctions(l, path+"."+k.String(), x, seen, found) })
	case *lua.LFunction:
		found[path] = true
		if seen[v] {
			return
		}
		seen[v] = true
		if v.Env != nil {
			collectFunctions(l, path+"(env)", v.Env, seen, found)
		}
	}
	// Visit the value's metatable too. All strings share one metatable, so skip strings, except for
	// the empty string that TestReachable passes in to cover that metatable once.
	if mt := l.GetMetatable(v); mt != lua.LNil && (v.Type() != lua.LTString || path == `""`) {
		collectFunctions(l, path+"(meta)", mt, seen, found)
	}
}

// Lua code typed into a web page can reach only the functions in an approved list. Review any new
// client-side Lua function for access to the host before adding it to that list.
func TestReachable(t *testing.T) {
	p := NewPrompt(shelltest.New(), shell.Config{}, nil)
	defer p.Close()
	found := map[string]bool{}
	err := p.session.Task(t.Context(), func(l *lua.LState) error {
		collectFunctions(l, "", l.G.Global, map[lua.LValue]bool{}, found)
		collectFunctions(l, `""`, lua.LString(""), map[lua.LValue]bool{l.G.Global: true}, found)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join(slices.Sorted(maps.Keys(found)), "\n") + "\n"
	const file = "testdata/reachable.txt"
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, _ := os.ReadFile(file)
	if got != string(want) {
		t.Errorf("%s is not what can be reached; look at what is new, then run with UPDATE=1:\n%s", file, got)
	}
}

// Lua code typed into a web page must not be able to access the host in any of the ways that
// ordinary client-side Lua can.
func TestNoHostAccess(t *testing.T) {
	g := openPage(t, 1)
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret.lua")
	if err := os.WriteFile(secret, []byte("return 'SECRET'"), 0o600); err != nil {
		t.Fatal(err)
	}
	made := filepath.Join(dir, "made")
	for _, try := range []string{
		`os.execute("touch MADE")`, `os.getenv("PATH")`, `os.remove("FILE")`, `os.rename("FILE", "MADE")`, `os.tmpname()`, `os.exit(0)`, `exit(0)`,
		`io.open("MADE", "w")`, `io.popen("touch MADE")`, `io.lines("FILE")()`, `io.stdout:write("x")`, `io.output("MADE")`,
		`http.get("http://127.0.0.1:1")`, `http.post("http://127.0.0.1:1", "")`,
		`dofile("FILE")`, `loadfile("FILE")()`, `require("secret")`, `require "os"`, `package.path`, `package.loaded.os`, `package.loadlib("x", "y")`, `module("x")`,
		`load("return os")()`, `loadstring("return io")()`, `debug.getregistry()`, `getfenv(0).os`, `getfenv(print).io`, `setfenv(1, {})`, `newproxy()`,
		`_G.os.time()`, `rawget(_G, "io").open`, `getmetatable("").__index.os.x`, `getmetatable(_G).__index(_G, "os")`, `string.dump(print)`,
		`coroutine.wrap(function() return os.getenv("PATH") end)()`, `pcall(os.execute, "touch MADE")`,
		`.load FILE`, `.edit counter`, `.quit`,
	} {
		input := strings.NewReplacer("FILE", secret, "MADE", made).Replace(try)
		if got := g.run(input); !strings.HasPrefix(got, "error ") || strings.Contains(got, "SECRET") || strings.Contains(got, "/bin") {
			t.Errorf("%s: %s", try, got)
		}
	}
	// An object's local methods run on the client, so they must not be able to access the host
	// either.
	g.send(Request{Op: "deploy", Name: "evil.lua", Text: fmt.Sprintf("local Evil = object 'evil'\nfunction Evil:go() return os.execute('touch %s') end\nfunction Evil.replicated:x() end", made)})
	g.advanceUntil("deployed", func() bool { return strings.Contains(g.output.String(), "deployed ") })
	if got := g.run("evil:go()"); !strings.HasPrefix(got, "error ") {
		t.Errorf("a local method: %s", got)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("files: %v", files)
	}
	if got := g.run("counter:inc()"); got != "out 1\n" {
		t.Errorf("afterwards: %s", got)
	}
}

// The playground's help covers only the functions that are available at its prompt or in methods.
// Help for the os library, for example, would be misleading.
func TestHelp(t *testing.T) {
	g := openPage(t, 1)
	for _, name := range []string{"os", "os.execute", "io", "http.get", "exit", "require", "debug"} {
		if got := g.run("?" + name); !strings.HasPrefix(got, "error ") {
			t.Errorf("?%s: %s", name, got)
		}
		if more := g.play.game.prompt.Hint("?" + name[:1]).More; slices.Contains(more, name) {
			t.Errorf("?%s is offered", name)
		}
	}
	for _, name := range []string{"", "sleep", "string", "json.encode", "emit", "counter.inc", "lua"} {
		if got := g.run("?" + name); !strings.HasPrefix(got, "out ") {
			t.Errorf("?%s: %s", name, got)
		}
	}
}

// At the playground's prompt, infinite loops are stopped, and code that would exhaust memory fails.
func TestBudget(t *testing.T) {
	effort.Long(t)
	g := openPage(t, 1)
	inputs := []string{
		`while true do end`, `local s = "x" while true do s = s .. s end`, `("x"):rep(1e10)`, `return ("x"):rep(1e9):rep(10)`,
		`table.concat({("x"):rep(1e8), ("x"):rep(1e8), ("x"):rep(1e8), ("x"):rep(1e8), ("x"):rep(1e8), ("x"):rep(1e8), ("x"):rep(1e8), ("x"):rep(1e8)})`,
		`coroutine.wrap(function() while true do end end)()`, `string.find(("a"):rep(1e5), (".-"):rep(50) .. "b")`,
	}
	if effort.Pick(false, false, true) { // only in thorough runs: these inputs take seconds to reach a limit
		inputs = append(inputs, `while true do pcall(error) end`, `local t = {} for i = 1, 1e12 do t[i] = i end`)
	}
	for _, input := range effort.Sample(inputs, 3, 1) {
		if got := g.run(input); !strings.HasPrefix(got, "error ") {
			t.Errorf("%s: %.200s", input, got)
		}
	}
	g.run(`every(0.001, function() while true do end end)`)
	g.output.Reset()
	for range 20 {
		g.send(Request{Op: "move", By: 20})
	}
	if got := g.output.String(); strings.Count(got, "instructions") > 1 {
		t.Errorf("a timer without an end goes on: %s", got)
	}
	if got := g.run("for i = 1, 10 do counter:inc() end return counter.value"); got != "out 10\n" {
		t.Errorf("afterwards: %s", got)
	}
	if got := g.run("for i = 1, 1e5 do print(i) end"); !strings.Contains(got, "more lines omitted") || len(got) > 1e5 {
		t.Errorf("%d bytes are kept", len(got))
	}
}

// A query that is passed to watch() at the playground's prompt must be reported again whenever its
// result changes.
func TestLiveQuery(t *testing.T) {
	g := openPage(t, 1)
	g.run(`watch("counter:get()", function(n) print("now", n) end)`)
	g.run(`counter:inc(41)`)
	g.advanceUntil("the new result", func() bool { return strings.Contains(g.output.String(), "now\t41") })
}

// A page has no standard error, so the warnings of built-in objects appear in its output.
func TestWarningOfABuiltInObject(t *testing.T) {
	g := openPage(t, 1)
	queue, _ := scripts.Get("queue.lua")
	g.send(Request{Op: "deploy", Name: queue.Name, Text: queue.Source})
	g.advanceUntil("deployed", func() bool { return strings.Contains(g.output.String(), "deployed ") })
	if got := g.run(`queue:run(print, 30, -1):stop()`); !strings.HasPrefix(got, "out warning: run(work, seconds, delay)") {
		t.Errorf("the output is %q", got)
	}
}
