package signature

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestCompare(t *testing.T) {
	read := func(annotation string) (Field, Types) {
		source := "---@alias Maybe integer|nil\n---@alias Tree {[string]: Tree, n?: integer}\n---@alias List<T> T[]\n\n---@param x " + annotation + "\nfunction S.query:m(x) end"
		s, err := ReadStrict([]command.Script{{Name: "s.lua", Source: source}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		c, err := s.Contract(Method{Name: "m", Script: "s.lua", Line: 6, Params: []string{"x"}, Kind: command.QueryOnly, Strict: true}, Place{})
		if err != nil {
			t.Fatal(err)
		}
		return c.Params[0], s.Types
	}
	for _, c := range []struct {
		was, is string
		fits    bool
	}{
		{`{id: string, [string]: any}`, `{id: string, age?: integer, [string]: any}`, false},
		{`table<string, any>`, `{age?: integer, [string]: any}`, false},
		{`table`, `{age?: integer, [any]: any}`, false},
		{`{[number]: string, [string]: any}`, `{[integer]: boolean, [number]: string, [string]: any}`, false},
		{`{a: string, [string]: integer}`, `table<string, integer>`, false},
		{`{a: string, b: string}`, `{a: string}`, false},
		{`boolean`, `true|string`, false},
		{`[string, integer]`, `string[]`, false},
		{`table<integer, string>`, `string[]`, false},
		{`{id: string, [string]: integer}`, `{id: string, age?: number, [string]: integer}`, true},
		{`{id: string, [integer]: any}`, `{id: string, age?: integer, [integer]: any}`, true},
		{`{[integer]: boolean, [number]: string}`, `{[integer]: boolean, [number]: string}`, true},
		{`{[integer]: boolean, [string]: string}`, `{[string]: string, [integer]: boolean}`, true},
		{`{a: integer}`, `table<string, number>`, true},
		{`string[]`, `table<integer, string>`, true},
		{`[string, string]`, `string[]`, true},
		{`boolean`, `true|false`, true},
		{`Maybe`, `integer?`, true},
		{`Tree`, `Tree`, true},
		{`List<List<integer>>`, `List<List<number>>`, true},
		{`List<List<number>>`, `List<List<integer>>`, false},
		{`List<{r: List<number>}>`, `List<{r: List<integer>}>`, false},
	} {
		was, wasTypes := read(c.was)
		is, isTypes := read(c.is)
		if fits, unchecked := Compare(was, wasTypes, is, isTypes); fits != c.fits || (fits && unchecked) {
			t.Errorf("%s to %s: fits is %v, unchecked is %v", c.was, c.is, fits, unchecked)
		}
	}
	for _, c := range []struct {
		was, is   string
		unchecked bool
	}{
		{`{id: integer}`, `{id: integer}|table`, true},
		{`string[]|string`, `string[]|string|table`, true},
		{`{id: integer}|table`, `{id: integer}|table`, false},
		{`table`, `string[]|table`, false},
		{`string`, `string|table`, false},
	} {
		was, wasTypes := read(c.was)
		is, isTypes := read(c.is)
		if fits, unchecked := Compare(was, wasTypes, is, isTypes); !fits || unchecked != c.unchecked {
			t.Errorf("%s to %s: fits is %v, unchecked is %v", c.was, c.is, fits, unchecked)
		}
	}
}

// What a Comparer has learnt from other parameters changes no outcome.
func TestComparerRemembersOnlyWhatHolds(t *testing.T) {
	named := func(name string) Field { return Field{Name: name, Type: Type{Kind: Named, Text: name}, Optional: true} }
	record := func(fields ...Field) Type { return Type{Kind: Record, Fields: fields} }
	version := func(narrowed, loosened Kind) Types {
		return Types{
			"A": record(named("B"), named("Narrowed")), "B": record(named("A")), "Narrowed": {Kind: narrowed},
			"C": record(named("D"), named("Loosened")), "D": record(named("C")), "Loosened": {Kind: loosened},
			"E": record(named("E")),
		}
	}
	c := NewComparer(version(Number, String), version(Integer, Any))
	for _, want := range []struct {
		name            string
		fits, unchecked bool
	}{{"E", true, false}, {"A", false, false}, {"B", false, false}, {"C", true, true}, {"D", true, true}, {"A", false, false}} {
		if fits, unchecked := c.Compare(named(want.name), named(want.name)); fits != want.fits || unchecked != want.unchecked {
			t.Errorf("%s: fits is %v, unchecked is %v", want.name, fits, unchecked)
		}
	}
}
