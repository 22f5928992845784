package lint

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
)

// A deploy must take along a file that replaces syncsh.text, but must not miss one.
func TestTextModuleIsOptional(t *testing.T) {
	script := command.Script{Name: "a.lua", Source: `local text, hash = require("syncsh.text"), require("syncsh.hash")`}
	got := Requires(script)
	if !slices.EqualFunc(got, []string{"syncsh.text"}, func(r Require, name string) bool { return r.Module == name && r.BuiltIn }) {
		t.Errorf("got the requirements %v, want only the built-in syncsh.text", got)
	}
	if missing := MissingModules([]command.Script{script}); len(missing) > 0 {
		t.Errorf("got %v, want no missing module", missing)
	}
}

// Rows may really have a field named desc or folded. The warning is for scripts that show no sign of one.
func TestStrayIndexWordSparesRealFields(t *testing.T) {
	const shop = "== shop.lua\nlocal S = object('shop', {indexes = {rows = {desc = {'name', 'desc'}}}})\n"
	for rest, want := range map[string]int{
		"": 1,
		"function S.query:f(desc) return desc ~= 'desc' end -- by name, desc: newest first": 1,
		"function S.query:f(id) return self.rows[id].folded, {descr = 1} end":               1,
		"---@class Row\n---@field description string a desc\n---@field sort 'asc'|'desc'":   1,
		"object('other', {indexes = {rows = {i = {'score desc'}}}})":                        1,
		"object('other', {indexes = {rows = {i = {'score', 'desc'}}}})":                     2,

		"function S.replicated:put(id, text) self.rows[id] = {desc = text} end": 0,
		"function S.replicated:put(id, text) self.rows[id].desc = text end":     0,
		"function S.query:f(id) return self.rows[id]['desc'] end":               0,
		"---@class Row\n---@field desc string":                                  0,
		"---@class Row\n--- @field public desc? string":                         0,
		"---@alias Row {name: string, desc?: string}":                           0,
		"---@param row {desc: string}\nfunction S.replicated:put(row) end":      0,
		"object('other', {indexes = {rows = {i = {'desc folded'}}}})":           0,
		"== rows.lua\nreturn {new = function(text) return {desc = text} end}":   0,
	} {
		got := 0
		for _, d := range Warnings(scriptsOf(shop + rest)) {
			if d.Code == diag.StrayIndexWord {
				got++
			}
		}
		if got != want {
			t.Errorf("%q: got %d warnings, want %d", rest, got, want)
		}
	}
}
