package signature

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Whatever a Cache has served before, a reader gets the same types, errors and charges as without one.
func TestCacheChangesNothing(t *testing.T) {
	module := command.Script{Name: "m.lua", Source: "---@class A: syncsh.Object<A>\n---@field n integer\n\nlocal t\n---@field loose string\nreturn {}"}
	user := command.Script{Name: "u.lua", Source: "---@class U\n---@field a A"}
	declaring := command.Script{Name: "u.lua", Source: user.Source + "\n\n---@class syncsh.Object<T>\n---@field inherited string"}
	projects := [][]command.Script{{module, user}, {declaring, module}, {user, module}}
	readers := []func([]command.Script, Cache) (*Strict, error){ReadStrict, ReadStrictMachine13, ReadStrictMachine14}
	outcome := func(s *Strict, err error) string {
		if err == nil {
			_, err = s.Class("u.lua", "U")
		}
		return fmt.Sprint(err, s.Steps(), s.Types["A"])
	}
	cache := Cache{}
	for range 2 {
		for i, scripts := range projects {
			for k, read := range readers {
				if got, want := outcome(read(scripts, cache)), outcome(read(scripts, nil)); got != want {
					t.Errorf("project %d, reader %d: got %s, want %s", i, k, got, want)
				}
			}
		}
	}
	first, _ := ReadStrict(projects[0], cache)
	second, _ := ReadStrict(projects[2], cache)
	if first.checker.byName["m.lua"].runs[0] != second.checker.byName["m.lua"].runs[0] {
		t.Error("the module was parsed again")
	}
}

// Many scripts that use a module's classes get one copy of each, although every class reaches all others.
func TestModuleOfManyScriptsIsLinkedOnce(t *testing.T) {
	const classes = 100
	var module strings.Builder
	for c := range classes {
		fmt.Fprintf(&module, "---@class C%d\n---@field next? C%d\n---@field name string\n\n", c, (c+1)%classes)
	}
	d := command.Description{Scripts: []command.Script{{Name: "types.lua", Source: module.String()}}}
	for i := range 200 {
		source := "require 'types'\n" + strings.Repeat("---@param c C1\n---@return C2\nfunction O.query:m(c) end\n", 40)
		d.Scripts = append(d.Scripts, command.Script{Name: fmt.Sprintf("o%d.lua", i), Source: source})
	}
	if got := len(Read(&d).Types); got != classes {
		t.Errorf("got %d types, want %d", got, classes)
	}
}
