package main

import (
	"bytes"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/sim/spec"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// luaNameHelpers is Lua code that defines two functions for finding the names available to a
// script. Both pass each name that they find to the callback "say".
//
// "list" finds the names in a table, such as the globals, and in its subtables. "listPresentFields"
// finds which of the given fields a handle has. A handle is the value that a script gets when it
// starts a timer, a watch or an asynchronous call.
const luaNameHelpers = `
local function list(say, prefix, t)
  for name, v in pairs(t) do
    if tostring(name):match("^%a[%w_]*$") then say(prefix .. name) end
    if type(v) == "table" and prefix == "" and name ~= "_G" then list(say, name .. ".", v) end
  end
end
local function listPresentFields(say, prefix, handle, names)
  for name in names:gmatch("%a+") do
    if handle[name] ~= nil then say(prefix .. name) end
  end
end
`

// The type definitions for editors (types/syncsh.lua) declare exactly the names that methods,
// client code and specs can use, apart from the standard Lua libraries.
func TestDefinitionsAreComplete(t *testing.T) {
	source, err := project.ReadFile("project/types/syncsh.lua")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := shell.CompileScript("syncsh.lua", string(source)); err != nil {
		t.Fatal(err)
	}
	defined, class := map[string]bool{}, ""
	for _, m := range regexp.MustCompile(`(?m)^function ([\w.:]+)\(|^(\w+) = |^---@class (\S+)|^---@field (\w+)`).FindAllStringSubmatch(string(source), -1) {
		switch {
		case m[3] != "":
			class = m[3]
		case m[4] != "":
			defined[class+"."+m[4]] = true
		default:
			defined[strings.NewReplacer("t:", "syncsh.Test.", "client:", "syncsh.Client.").Replace(m[1]+m[2])] = true
		}
	}
	maps.DeleteFunc(defined, func(name string, _ bool) bool {
		// Skip three classes whose fields this test can't enumerate. syncsh.Response is an HTTP
		// response, and TestHTTP in package shell checks its fields. syncsh.WatchOptions is a table
		// that the user's script creates, so syncsh has no value of that class to inspect.
		// syncsh.Object exists only for editors.
		class := name[:max(strings.LastIndexByte(name, '.'), 0)]
		return slices.Contains([]string{"syncsh.Response", "syncsh.WatchOptions", "syncsh.Object<T>"}, class)
	})

	available := map[string]bool{}
	for name := range strings.FieldsSeq(stateMachineNames(t) + clientNames(t) + specNames(t)) {
		available[name] = true
	}
	l := lua.NewState()
	defer l.Close()
	// The standalone Lua interpreter defines the global "arg", so count it as standard Lua.
	l.SetGlobal("arg", l.NewTable())
	l.G.Global.ForEach(func(k, v lua.LValue) {
		delete(available, k.String())
		if lib, ok := v.(*lua.LTable); ok {
			lib.ForEach(func(f, _ lua.LValue) { delete(available, k.String()+"."+f.String()) })
		}
	})
	for _, name := range slices.Sorted(maps.Keys(available)) {
		if !defined[name] {
			t.Errorf("types/syncsh.lua lacks %s", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(defined)) {
		if !available[name] {
			t.Errorf("types/syncsh.lua has %s, which no script can reach", name)
		}
	}
	if f := lint.Warnings([]command.Script{{Name: "syncsh.lua", Source: string(source)}}); len(f) > 0 {
		t.Errorf("annotations: %v", f)
	}
}

// stateMachineNames returns the Lua globals and functions that methods can use inside the state
// machine. It reads them from the list that luafsm's tests maintain.
func stateMachineNames(t *testing.T) string {
	list, err := os.ReadFile("../../luafsm/testdata/reachable.txt")
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?m)^\(string\).*$| \w+$`).ReplaceAllString(string(list), "")
}

// clientNames returns the Lua globals and functions that a script can use under "syncsh run".
func clientNames(t *testing.T) string {
	var b bytes.Buffer
	s := shell.New(shell.Config{Cluster: shelltest.New(), Out: &b, Err: io.Discard})
	defer s.Close()
	err := s.Run(t.Context(), "names", luaNameHelpers+`
list(print, "", _G)
local timer, call = every(1, print), counter.async:inc(1)
listPresentFields(print, "syncsh.Timer.", timer, "stop await wait")
listPresentFields(print, "syncsh.Call.", call, "stop await wait")
listPresentFields(print, "Selection:", table.with_index(counter, "any"), "where get count range page")
timer:stop()
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// specNames returns the Lua globals and functions that a spec (a Lua test file) can use under
// "syncsh test".
func specNames(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "names_spec.lua")
	failing := `local F = object "failing" function F.query:get() error("no") end`
	if err := os.WriteFile(filepath.Join(filepath.Dir(file), "names.lua"), []byte(failing), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(luaNameHelpers+`
test("names", function(t)
  local function say(name) t:log(name) end
  list(say, "", _G)
  list(say, "syncsh.Test.", t)
  list(say, "syncsh.Client.", t:client())
  counter:inc()
  local watch = watch(counter)
  watch:wait(1)
  listPresentFields(say, "syncsh.Watch.", watch, "stop stopped index lagged wait value blind await")
  local failing = _G.watch("failing:get()")
  t:eventually(function() return failing.problem end)
  listPresentFields(say, "syncsh.Watch.", failing, "problem")
  t:fail()
end)`), 0o600); err != nil {
		t.Fatal(err)
	}
	files, err := spec.Load([]string{file})
	if err != nil {
		t.Fatal(err)
	}
	c := spec.Config{One: true, Nodes: 1, Limit: spec.LimitDefault, Out: io.Discard}
	r, err := c.Run(t.Context(), files, nil)
	if err != nil || len(r.Tests) != 1 || r.Tests[0].Output == "" {
		t.Fatalf("%v: %+v", err, r)
	}
	return r.Tests[0].Output
}

// The Lua language server must report no problems in the files that "syncsh init" writes. Those
// files include type definitions. The scripts of the built-in objects must also pass when they are
// checked against these definitions.
func TestLanguageServer(t *testing.T) {
	effort.Integration(t)
	program, err := exec.LookPath("lua-language-server")
	if err != nil {
		t.Skip("lua-language-server is not installed: conda-forge has it")
	}
	dir := t.TempDir()
	if _, err := writeProject(dir); err != nil {
		t.Fatal(err)
	}
	for _, s := range scripts.All() {
		if err := os.WriteFile(filepath.Join(dir, s.Name), []byte(s.Source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(filepath.Join(dir, "blog"), os.DirFS("../../examples/blog")); err != nil { // it uses indexes
		t.Fatal(err)
	}
	out, err := exec.Command(program, "--check="+dir, "--checklevel=Hint", "--logpath="+t.TempDir()).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
