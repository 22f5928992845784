package lint

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// The linter must allow an assignment to a script's top-level local variable if the assignment runs
// only while the script loads. It must reject the assignment if a method is known to reach it.
func TestAssignmentsWhileLoading(t *testing.T) {
	for source, allowed := range map[string]bool{
		`pcall(function() n = 1 end)`:                                            true,
		`pcall(function() pcall(function() n = 1 end) end)`:                      true,
		`do (function() n = 1 end)() end`:                                        true,
		`local set = function() n = 1 end set()`:                                 true,
		`local function set() n = 1 end pcall(function() set() end)`:             true,
		`local function set() ("ab"):gsub(".", function() n = 1 end) end set()`:  true,
		`function X.replicated:m() pcall(function() n = 1 end) end`:              false,
		`local function set() n = 1 end function X.query:m() pcall(set) end`:     false,
		`local M = {} function M.set() pcall(function() n = 1 end) end return M`: true, // if a method uses it, loading fails
	} {
		findings := Check([]command.Script{{Name: "x.lua", Source: "local X, n = object 'x', 0\n" + source}}, nil)
		rejected := len(findings) == 1 && strings.Contains(findings[0].Text, "top-level variable 'n'")
		if (allowed && len(findings) > 0) || (!allowed && !rejected) {
			t.Errorf("%s: %v", source, findings)
		}
	}
}

func TestIsModule(t *testing.T) {
	for source, want := range map[string]bool{
		`return {}`:                                 true,
		`do local M = {} do return M end end`:       true,
		`if bit then return bit else return {} end`: true,
		`do return counter:get() end`:               false,
		`do return end`:                             false,
		`do return {} end print(1)`:                 false,
	} {
		if got := IsModule(command.Script{Name: "m.lua", Source: source}); got != want {
			t.Errorf("%s: %v", source, got)
		}
	}
}
