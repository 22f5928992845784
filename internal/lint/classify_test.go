package lint

import (
	"strings"
	"testing"
)

func TestClassify(t *testing.T) {
	const script = "local A = object 'a'\nfunction A.query:get() end\n"
	const spec = "test('a' .. 1, function(t) for i = 1, #{t} do end end)\n"
	for _, c := range []struct {
		source          string
		plain, specName FileKind // as a.lua, and as a_test.lua
	}{
		{script, ObjectScript, ObjectScript},
		{script + "local function test() end\ntest()", ObjectScript, ObjectScript},
		{script + "function A.query:other() return test:get() end", ObjectScript, ObjectScript},
		{script + spec, ObjectScript, PossibleSpec},
		{script + spec + "= 1", ObjectScript, PossibleSpec},
		{"local A = objct 'a'\nfunction A.query:get() end", ObjectScript, PossibleSpec},
		{"object 'a'", ObjectScript, PossibleSpec},
		{"-- The price test (two arms).\nobject('a', 'counter')", Instances, Instances},
		{"--[[\ntest()\n]]\nobject('a', 'counter'", ObjectScript, PossibleSpec},
		{"for i = 1, 2 do object('test(' .. i, 'counter') end", OtherFile, PossibleSpec},
		{spec, Spec, Spec},
		{spec + "for _, test in ipairs{} do end", Spec, Spec},
		{spec + "function fake.query:get() end", Spec, Spec},
		{spec + "object('a', 'counter') = =", Spec, Spec},
		{spec + "goto nowhere", Spec, Spec},
		{"--[[\n" + spec, Spec, Spec},
		{spec + "return true", PossibleSpec, Spec},
		{"local it = test\nit('a', print)", PossibleSpec, PossibleSpec},
		{"require('shared')('a')", OtherFile, PossibleSpec},
		{"return function(name) test(name, print) end", SpecHelper, PossibleSpec},
		{"return function(A) function A.query:get() end end", Module, PossibleSpec},
		{"---@meta\nfunction test() end", Stub, Spec},
		{"function test() end\ntest()", OtherFile, Spec},
		{"require('helper').test('a', print)", OtherFile, Spec},
		{"", OtherFile, PossibleSpec},
	} {
		fromWindows := "\ufeff" + strings.ReplaceAll(c.source, "\n", "\r\n")
		for _, source := range []string{c.source, fromWindows, "#!/usr/bin/env syncsh\n" + c.source} {
			for name, want := range map[string]FileKind{"a.lua": c.plain, "a_test.lua": c.specName} {
				if got := Classify(name, source); got != want {
					t.Errorf("%s with %q: got %s, want %s", name, source, got, want)
				}
			}
		}
	}
}
