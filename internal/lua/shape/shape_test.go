package shape_test

import (
	"bytes"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lua/shape"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

const declarations = `
---@class Tree
---@field kids? Tree[]
---@class Bag
---@field name? string
---@field [string] integer[]
---@class Page<T>
---@field rows T
---@alias Loop Loop
---@alias Id integer
`

// shapeOf returns the shape of a type in annotation syntax.
func shapeOf(typ string) *shape.Annotated {
	source := declarations + "\n---@return " + typ + "\nfunction T.query:m() end"
	lazy := signature.Lazy{Scripts: []command.Script{{Name: "t.lua", Source: source}}}
	line := bytes.Count([]byte(source), []byte("\n")) + 1
	declared, types := lazy.Of("t.lua", command.Method{Doc: "@return " + typ, Line: line})
	return shape.Of(declared.Returns[0].Type, types)
}

func TestApply(t *testing.T) {
	for _, test := range []struct{ typ, value, want string }{
		{"string[]", `{}`, `[]`},
		{"string[]", `{"$map":[[1,"a"],[2,"b"]]}`, `["a","b"]`},
		{"(string?)[]", `{"$map":[[2,"b"]]}`, `{"$map":[[2,"b"]]}`},
		{"string[]", `{"a":1}`, `{"a":1}`},
		{"string[]", `"text"`, `"text"`},
		{"string[][]", `[{},["a"],{}]`, `[[],["a"],[]]`},
		{"table<integer, string>", `["a","b"]`, `{"$map":[[1,"a"],[2,"b"]]}`},
		{"table<Id, string[]>", `[{},["a"]]`, `{"$map":[[1,[]],[2,["a"]]]}`},
		{"table<integer, string>", `{}`, `{"$map":[]}`},
		{"table<boolean, string>", `[]`, `{"$map":[]}`},
		{"table<string|integer, string>", `["a"]`, `{"$map":[[1,"a"]]}`},
		{"table<string, string>", `[]`, `{}`},
		{`table<"a"|"b", string>`, `[]`, `{}`},
		{"table<any, string[]>", `[{}]`, `[[]]`},
		{"table", `[[],{}]`, `[[],{}]`},
		{"any", `[[],{}]`, `[[],{}]`},
		{"{a: string[], b: any}", `{"a":{},"b":{},"c":{}}`, `{"a":[],"b":{},"c":{}}`},
		{"{a?: string}", `[]`, `{}`},
		{"[string[], table<integer, string>]", `[{},["a"]]`, `[[],{"$map":[[1,"a"]]}]`},
		{"false|string[]", `{}`, `[]`},
		{"{a: string}|{b: string[]}", `{"b":{}}`, `{"b":[]}`},
		{`({kind: "l", of: string[]}|{kind: "m"|"n", of: table<integer, string>})[]`, `[{"kind":"n","of":{}},{"kind":"l","of":{}},{"of":{}}]`,
			`[{"kind":"n","of":{"$map":[]}},{"kind":"l","of":[]},{"of":{}}]`},
		{"table<integer, string>[]|{a: string[]}", `{"a":{}}`, `{"a":[]}`},
		{"Tree", `{"kids":[{"kids":{}},[]]}`, `{"kids":[{"kids":[]},{}]}`},
		{"Bag", `{"name":"x","other":{}}`, `{"name":"x","other":[]}`},
		{"Page<string[]>", `{"rows":{}}`, `{"rows":[]}`},
		{"Loop", `{}`, `{}`},
	} {
		parsed, err := jsonvalue.Parse([]byte(test.value))
		if err != nil {
			t.Fatal(err)
		}
		encoded, err := client.EncodeArgs(parsed)
		if err != nil {
			t.Fatal(err)
		}
		value, original := encoded[1:], bytes.Clone(encoded[1:])
		shaped := shape.Apply(value, shapeOf(test.typ))
		if got, err := jsonvalue.AppendExact(nil, shaped); string(got) != test.want || err != nil {
			t.Errorf("%s as %s: got %s, %v; want %s", test.value, test.typ, got, err, test.want)
		}
		if !bytes.Equal(value, original) {
			t.Errorf("%s as %s: the input has changed", test.value, test.typ)
		}
		if again := shape.Apply(shaped, shapeOf(test.typ)); !bytes.Equal(again, shaped) { // a gateway repeats what its node has done
			t.Errorf("%s as %s: a second pass makes % x of % x", test.value, test.typ, again, shaped)
		}
	}
}

// null may stand for an absent field, but nowhere else would it come back as it was sent.
func TestNullOnlyInOptionalFields(t *testing.T) {
	for _, test := range []struct {
		typ, value string
		accepted   bool
	}{
		{"{a?: string}", `{"a":null}`, true},
		{"{a: string|nil}", `{"a":null}`, true},
		{"Tree[]", `[{"kids":[{"kids":null}]}]`, true},
		{"table<integer, Bag>", `{"$map":[[7,{"name":null}]]}`, true},
		{"{a: string}", `{"a":null}`, false},
		{"{a?: string}", `{"b":null}`, false},
		{"Bag", `{"other":null}`, false},
		{"(string?)[]", `["a",null]`, false},
		{"table<string, string?>", `{"a":null}`, false},
		{"any", `{"a":null}`, false},
	} {
		parsed, err := jsonvalue.Parse([]byte(test.value))
		if err != nil {
			t.Fatal(err)
		}
		if err := jsonvalue.CheckExact(parsed, shapeOf(test.typ)); (err == nil) != test.accepted {
			t.Errorf("%s as %s: got the error %v; accepted should be %t", test.value, test.typ, err, test.accepted)
		}
	}
}
