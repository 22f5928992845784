package luacode

import (
	"strings"
	"testing"
)

// TestHints checks that a syntax error caused by another language's syntax suggests the Lua equivalent.
func TestHints(t *testing.T) {
	for _, c := range []struct{ source, near, want string }{
		{"x = a != b", "!=", "write ~= for it"},
		{"x = [1, 2]", "[", "a list is written {1, 2}"},
		{"x = {\"a\": 1}", ":", `{name = "ann"}`},
		{"if x == 1:", ":", "if x then ... end"},
		{"if x: return end", "return", "if x then ... end"},
		{"if x == 1 { y() }", "{", "if x then ... end"},
		{"if x then y() elif z then end", "z", "write elseif"},
		{"elif z then", "f", "write elseif"},
		{"# a comment", "#", "begins with --"},
		{"return x if y", "f y", "a and b or c"},
		{"if x in t then", "n t", "has a key"},
		{"x = y ? 1 : 2", "?", "a and b or c"},
		{"let x = 1", "x", "write local"},
		{"continue\nend", "", "if ... end"},
		{"if id is not None then", "is", "write x ~= nil"},
		{"x = id is not None", "not", "write x ~= nil"},
		{"if k not in t then", "not", "t[k] == nil"},
		{"x = 1 if y else 2", "else", "a and b or c"},
		{"x = 2 ** 3", "* 3", "write ^"},
		{"function P.replicated:m(id, n=1)", "=1", "n = n or 1"},
		{`x = "%d %s" % (3, "a")`, `, "a`, `("%d %s"):format(a, b)`},
		{`x = "abc".upper()`, ".", `("abc"):upper()`},
		{`x = ", ".join(t)`, ".", "table.concat"},
		{`x = "abc"[0]`, "[", `("abc"):sub(1, 1)`},
		{`raise ValueError("x")`, "V", `write error("text")`},
		{`assert x, "no"`, "x", `write assert(x, "text")`},
		{`del d["a"]`, "d[", "t[k] = nil"},
		{`x = {name: "ann"}`, "ann", `{name = "ann"}`},
		{"x = {what: what, tries: 0}", ", t", `{name = "ann"}`},
		{"x = {name: 1}", "1", `{name = "ann"}`},
		{"x = {\n  a = 1,\n  b: 2", "2", `{name = "ann"}`},
		{"if f({name: 1}) then", "1", `{name = "ann"}`},
		{"if not id: return", "return", "; a block is written if x then"},
		{"if x == 1: print(1)", ":", "; a block is written if x then"},
		{"for k in d: print(k)\nx = 1", "x", "; line 2: a block is written for k, v in pairs(t) do"},
		{"while x: y()\nz()", "z", "; line 2: a block is written while x do"},
		{"else: y()", ":", "; a block is written if x then"},
		{`if x == "a: b" y`, "y", ""},
		{"if x then y:z() a b end", "b", ""},
		{"if x then y() -- is not\na b end", "b", ""},
		{"x = {a = b:c() d}", "d", ""},
		{"f(a, b:c() d)", "d", ""},
		{"x = 5 if a then b = = 1 else c() end", "= 1", ""},
		{"if f x then", "x", ""},
		{"x = {1, 2\nif y then z() end", "if", ""},
		{"x = {1, 2}[1]", "[1", ""},
		{"for x in = y", "=", ""},
		{"x = = 1", "= 1", ""},
	} {
		at := strings.Index(c.source, c.near)
		column := at - strings.LastIndexByte(c.source[:at], '\n')
		got := SignHint("local x\n"+c.source, 2+strings.Count(c.source, "\n"), column)
		if !strings.Contains(got, c.want) || (c.want == "") != (got == "") {
			t.Errorf("%s: %q, want %q", c.source, got, c.want)
		}
	}
	if got := NameHint("len"); !strings.Contains(got, "#t") {
		t.Errorf("len: %q", got)
	}
}

// BlockHint suggests Lua's syntax when a block is opened with a colon, as in Python. A colon in a
// string, a comment or a label must not trigger that hint.
func TestNoBlockHint(t *testing.T) {
	for _, source := range []string{
		"x = [[ if you read this: yes",
		"while true do\n  local s = [==[\nif this is: so\n]==]",
		"while x do\n--[[\nfor example: b\n]]",
		"if x then f() else ::top:: g()",
		"for i = 1, 3 do if i == 2 then f() else g() ::continue::",
		"x = { -- if a: b",
		"x = {['if a'] = 'b: c',",
	} {
		if got := BlockHint(source, 9); got != "" {
			t.Errorf("%s: %q", source, got)
		}
	}
	if got := BlockHint("x = [[ a: b ]] -- [[ if\nif x: y()", 2); got != "a block is written if x then ... end" {
		t.Errorf("behind a long text: %q", got)
	}
}
