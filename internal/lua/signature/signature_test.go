package signature

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestOf(t *testing.T) {
	for _, c := range []struct{ params, doc, want string }{
		{"by", "Adds.\n@param by? number\n@return number value", "(by?: number) -> number"},
		{"by", "Adds.", "(by)"},
		{"a, b, ...", "@param b string", "(a, b: string, ...)"},
		{"a, ...", "@param a string|nil\n@param ... integer the rest", "(a?: string, ...: integer)"},
		{"", "@return integer? token the token\n@return string? # who has it", "() -> token: integer?, string?"},
		{"", "@return boolean done, string why", "() -> done: boolean, why: string"},
		{"", "@return any ...", "() -> ...any"},
		{"", "@return nil", "() -> nil"},
		{"", `@return "red"|'blue'|nil`, `() -> "red"|"blue"|nil`},
		{"x", "@param x (string|number)[]", "(x: (string|number)[])"},
		{"x", "@param x table<string, {a: number, b?: string[]}>", "(x: table<string, {a: number, b?: string[]}>)"},
		{"x", "@param x {[string]: number}", "(x: table<string, number>)"},
		{"x", "@param x { [string]: number, n: 1 }", "(x: table)"},
		{"x", "@param x fun(a: number, b?: string, ...: any): boolean, string", "(x: function)"},
		{"x", "@param x? Colour.Deep # its colour", "(x?: Colour.Deep)"},
		{"x", "@param x [string, integer]", "(x: (string|integer)[])"},
		{"x", "@param x -1|2.5|true", "(x: -1|2.5|true)"},
		{"x", "@param x string | number", "(x: string|number)"},
		{"x", "@param x string|any", "(x)"},
		{"x", "@param x Page<integer []>", "(x: Page<integer[]>)"},
		{"x", "@param x {\n  a: fun(): string,\n  ['b c']: integer # remark\n}", "(x: {a: function, b c: integer})"},
		{"x", "@param x\n| 'a'\n| nil\n@return string side\n| 1", `(x?: "a") -> string|1`},
		// A malformed type is treated as the type "any", so the signature shows no type.
		{"x", "@param x table<string", "(x)"},
		{"x", "@param x", "(x)"},
		{"x", "@param", "(x)"},
		{"x", "@param x 'red", "(x)"},
		{"x", "@param x {a number}", "(x)"},
		{"x", "@param y number", "(x)"},
		{"x", "@param x " + strings.Repeat("(", 10_000), "(x)"},
		{"x", "@param x string" + strings.Repeat("[]", 10_000), "(x)"},
		{"x", "@param x string" + strings.Repeat("?", 10_000), "(x)"},
		{"x", "@param x? 1..2", "(x?: 1)"},
		{"", "@return", "() -> any"},
		{"", "@return string|, number", "() -> any"},
	} {
		var params []string
		if c.params != "" {
			params = strings.Split(c.params, ", ")
		}
		if got := Of(command.Method{Params: params, Doc: c.doc}).String(); got != c.want {
			t.Errorf("(%s) %.80s\n got %s\nwant %s", c.params, c.doc, got, c.want)
		}
	}
}

func TestText(t *testing.T) {
	for doc, want := range map[string]string{
		"Adds.\n@param by number\n@return number": "Adds.",
		"@param by 'a'\n| 'b'\nAdds.":             "Adds.",
		"@param by {\na: string\n}\nAdds.":        "Adds.",
		"A table:\n| a | b |\n@async":             "A table:\n| a | b |",
		"Mail me@example.com\n@ 5 a day":          "Mail me@example.com\n@ 5 a day",
	} {
		if got := Text(doc); got != want {
			t.Errorf("%q: got %q, want %q", doc, got, want)
		}
	}
}

func TestTypes(t *testing.T) {
	types := readTypes([]command.Script{{Source: `require "more"
---@class Job: Thing, Missing
---@field id integer its number
---@field private owner? string
---@field [string] any
local Job = {}

--- What jobs have in common.
---@class Thing: Job
---@field name string
---@field id string

---@alias Colour
---| "red" # warm
---| "blue"
---@alias Colours Colour[]
---@alias Loop Loop
`}, {Name: "more.lua", Source: "---@class Job\r\n---@field more boolean\r\n"}})
	for name, want := range map[string]string{
		"Job":     "{id: integer, owner?: string, more: boolean, name: string}",
		"Thing":   "{name: string, id: string, owner?: string, more: boolean}",
		"Colour":  `"red"|"blue"`,
		"Colours": "Colour[]",
		"Loop":    "any",
		"Missing": "any",
	} {
		if got := types.Resolve(Type{Kind: Named, Text: name}).String(); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestCheck(t *testing.T) {
	source := `---@class Job<T>
---@field id T
---@generic K
---@param by? numbr
---@param key K
---@param of number
function Counter.replicated:inc(by, key) end
--- text
  ---@param x {a: number
---@return Job|Jib
local function helper() end
---@alias Colour "red
---@see anything at all`
	var got []string
	for _, f := range Check([]command.Script{{Source: source}}, []Method{{Name: "inc", Line: 7, Params: []string{"by", "key"}}}) {
		got = append(got, fmt.Sprintf("%d:%d: %s", f.Line, f.Col, f.Text))
	}
	want := `4:15: unknown type 'numbr'
6:11: the method has no parameter 'of'
9:25: @param: '}' is missing
10:16: unknown type 'Jib'
12:18: @alias: the text has no end`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("@param x? table<string, {a: number}[]>|nil # text")
	f.Add("@return fun(a, b?: string): 'x', -1.5 y, [1] ...")
	f.Add("@class A<T>: B, C")
	f.Add("@class A<T>: {[1]: T}\n-@field private ['a'] A<T[]>\n-@param x A<1>")
	f.Add("@param x {\n- a: fun(): b, -- c\n d,\n-}\n-| 'e'\n[[@private]]")
	f.Fuzz(func(t *testing.T, line string) {
		s := Of(command.Method{Params: []string{"x"}, Doc: line})
		// Formatting a type and parsing it again must give the same type.
		reparsed := Of(command.Method{Params: []string{"x"}, Doc: "@param x " + s.Params[0].Type.String()})
		if a, b := s.Params[0].Type.String(), reparsed.Params[0].Type.String(); a != b {
			t.Errorf("%q: %s, read again %s", line, a, b)
		}
		scripts := []command.Script{{Source: "---" + strings.ReplaceAll(line, "\n", "\n--") + "\nf()"}}
		method := Method{Line: strings.Count(line, "\n") + 2, Params: []string{"x"}, Kind: command.Replicated, Strict: true}
		readTypes(scripts)
		Check(scripts, []Method{method})
		if strict, err := ReadStrict(scripts, nil); err == nil {
			strict.Contract(method, Place{Line: 1})
			strict.Exposed(map[string]bool{"f": true}, nil)
		}
		if strict, err := ReadMachine4(scripts); err == nil {
			strict.Contract(method)
			strict.Strays("", nil, nil, nil)
		}
	})
}

func BenchmarkOf(b *testing.B) {
	m := command.Method{Params: []string{"name", "owner", "ttl"}, Doc: "Takes.\n@param name string\n@param owner string\n@param ttl number\n@return integer? token\n@return string? holder"}
	for b.Loop() {
		Of(m)
	}
}

func TestSignatures(t *testing.T) {
	d := &command.Description{Scripts: []command.Script{{Source: "---@alias Colour string"}}}
	s := Read(d)
	m := command.Method{Name: "paint", Params: []string{"c"}, Doc: "@param c Colour"}
	for range 2 {
		if got := s.Of("wall", m); got.String() != "(c: Colour)" || s.Types.Resolve(got.Params[0].Type).Kind != String {
			t.Errorf("got %v", got)
		}
	}
	if got := s.Of("door", command.Method{Name: "paint"}); got.String() != "()" {
		t.Errorf("another object's method: %v", got)
	}
}

// Replicas enforce annotated types, so classes that inherit from each other must resolve the same
// way regardless of Go's map order.
func TestCyclicClassesAreDeterministic(t *testing.T) {
	scripts := []command.Script{{Source: "---@class X\n---@field x number\n\n---@class A: B, X\n---@field a number\n\n---@class B: A\n---@field b number\n"}}
	first := readTypes(scripts)
	for range 200 {
		if types := readTypes(scripts); !reflect.DeepEqual(types, first) {
			t.Fatalf("read as %v, then as %v", first, types)
		}
	}
}

// A type name in a method's annotation is first looked up in the method's own script and in the
// modules that this script requires. Failing that, a declaration in any other script is used. If
// those other scripts have conflicting declarations, the name resolves to the type "any".
func TestScopes(t *testing.T) {
	const entry = "---@class Entry\n---@field zip Zip\n\n"
	d := &command.Description{Scripts: []command.Script{
		{Name: "lib.zip.lua", Source: "---@alias Zip boolean\n---@alias Shared Zip[]"},
		{Name: "inner.lua", Source: "return require 'lib.zip'"},
	}}
	method := command.Method{Name: "add", Params: []string{"row"}}
	cases := []struct{ name, head, typ, want string }{
		{"areas", entry + "---@alias Zip integer", "Entry", "Entry {zip: integer}"},
		{"towns", entry + "---@alias Zip string", "Entry", "towns.Entry {zip: string}"},
		{"twins", entry + "---@alias Zip  string # the same\n-- require 'inner'", "Entry", "towns.Entry {zip: string}"},
		{"deep", entry + `local z = require("inner")`, "Entry", "deep.Entry {zip: boolean}"},
		{"unsure", "", "Entry", "any any"},
		{"borrows", "---@alias Zip string", "Shared", "Shared boolean[]"},
		{"pages", "---@class Page<T>\n---@field first T", "Page<integer>", "Page {first: integer}"},
	}
	for _, c := range cases {
		source := fmt.Sprintf("%s\n\n---@param row %s\nfunction O.replicated:add(row) end\nobject %q", c.head, c.typ, c.name)
		d.Scripts = append(d.Scripts, command.Script{Name: c.name + ".lua", Source: source})
		d.Objects = append(d.Objects, command.Object{Name: c.name + "2", Prototype: c.name, Script: "instances.lua"})
	}
	s := Read(d)
	for _, c := range cases {
		method.Doc, method.Line = "@param row "+c.typ, strings.Count(c.head, "\n")+4
		row := s.Of(c.name+"2", method).Params[0].Type
		resolved := s.Types.Resolve(row)
		for i, f := range resolved.Fields {
			resolved.Fields[i].Type = s.Types.Resolve(f.Type)
		}
		for i, element := range resolved.Of {
			resolved.Of[i] = s.Types.Resolve(element)
		}
		if got := row.String() + " " + resolved.String(); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
	want := "[{unsure.lua 3 15 type 'Entry' has different meanings in areas.lua, towns.lua, twins.lua, deep.lua; declare it in this script or in a module that it requires}]"
	if got := fmt.Sprint(Check(d.Scripts, nil)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func readTypes(scripts []command.Script) Types {
	return Read(&command.Description{Scripts: scripts}).Types
}
