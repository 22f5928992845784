package signature

import (
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// A Kind is the category of a Type.
type Kind uint8

const (
	Any Kind = iota // also used for unknown or malformed types
	Nil             // occurs only on its own or in a union that is a list's element type
	Boolean
	Number
	Integer
	String
	Literal  // a single value, stored in Text as JSON: "red" (with the quotes), 3, true
	List     // a table with keys 1..n; Of holds the element type
	Map      // any other table; Of holds the key and value types
	Record   // a table with the keys in Fields
	Union    // any of the types in Of
	Function // exists only on clients
	Named    // a @class or @alias, whose name is in Text; see Types.Resolve
	Tuple    // only in Type.Exact; Of holds each element's type
)

// A Type is the annotated type of a value. The zero Type is the type "any".
type Type struct {
	Kind   Kind
	Text   string  // for Literal and Named
	Of     []Type  // for List, Map, Union and Tuple; for a Record, the key and value types of undeclared fields
	Fields []Field // for Record

	// For strict objects:
	Value any   // a Literal's string, float64 or bool
	Exact *Type // if not nil, a narrower type that generated clients can't express
	Enum  bool  // declared by @enum, whose values are defined in Lua code; Kind is Any
}

// builtin holds the types that Lua and LuaLS predefine.
var builtin = map[string]Type{
	"any": {}, "unknown": {}, "self": {}, "userdata": {}, "lightuserdata": {}, "thread": {},
	"nil": {Kind: Nil}, "void": {Kind: Nil},
	"boolean": {Kind: Boolean}, "number": {Kind: Number}, "integer": {Kind: Integer}, "string": {Kind: String},
	"true": {Kind: Literal, Text: "true", Value: true}, "false": {Kind: Literal, Text: "false", Value: false},
	"table": {Kind: Map, Of: []Type{{}, {}}}, "function": {Kind: Function}, "fun": {Kind: Function},
}

// String formats the type in annotation syntax.
func (t Type) String() string {
	switch t.Kind {
	case Nil:
		return "nil"
	case Boolean:
		return "boolean"
	case Number:
		return "number"
	case Integer:
		return "integer"
	case String:
		return "string"
	case Literal, Named:
		return t.Text
	case List:
		if k := t.Of[0].Kind; k == Union || k == Function {
			return "(" + t.Of[0].String() + ")[]"
		}
		return t.Of[0].String() + "[]"
	case Map:
		if t.Of[0].Kind == Any && t.Of[1].Kind == Any {
			return "table"
		}
		return "table<" + t.Of[0].String() + ", " + t.Of[1].String() + ">"
	case Record:
		return "{" + joined(t.Fields, func(f Field) string { return f.name() + ": " + f.Type.String() }) + "}"
	case Union:
		texts := make([]string, len(t.Of))
		for i, o := range t.Of {
			texts[i] = o.String()
		}
		return strings.Join(texts, "|")
	case Function:
		return "function"
	}
	return "any"
}

// orNil removes nil from the values that t allows, and reports whether t allowed nil.
func (t Type) orNil() (Type, bool) {
	if t.Kind != Union {
		return t, false
	}
	var rest []Type
	for _, o := range t.Of {
		if o.Kind != Nil {
			rest = append(rest, o)
		}
	}
	return union(rest), len(rest) < len(t.Of)
}

func union(of []Type) Type {
	switch len(of) {
	case 0:
		return Type{Kind: Nil}
	case 1:
		return of[0]
	}
	return Type{Kind: Union, Of: of}
}

// Types maps names to the scripts' aliases and classes (as Records). As in LuaLS, all
// scripts share one namespace, and a class that is declared twice has the fields of both.
type Types map[string]Type

// ReadTypes reads the types that the scripts declare, in one pass over their lines.
func ReadTypes(scripts []command.Script) Types {
	types, parents := Types{}, map[string][]string{}
	for _, s := range scripts {
		if strings.Contains(s.Source, "@class") || strings.Contains(s.Source, "@alias") || strings.Contains(s.Source, "@enum") {
			types.read(s.Source, parents)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(parents)) { // sorted, because the result for cyclic classes depends on the order
		types.inherit(name, parents)
	}
	return types
}

func (types Types) read(source string, parents map[string][]string) {
	var open string // the class or alias that the following lines extend
	for line := range strings.SplitSeq(source, "\n") {
		at, ok := comment(line)
		if !ok {
			open = ""
			continue
		}
		a := parse(line, at)
		if _, known := types[a.name]; a.name != "" && !known && len(types) >= typesMax {
			open = ""
			continue
		}
		switch a.tag {
		case "class":
			t := types[a.name]
			if t.Kind != Record {
				t = Type{Kind: Record}
			}
			t.allow(a.typ.Of)
			open, types[a.name] = a.name, t
			parents[a.name] = append(parents[a.name], a.parents...)
		case "alias", "enum":
			open, types[a.name] = a.name, a.typ
		case "field":
			if t := types[open]; t.Kind == Record {
				for _, f := range a.fields {
					t.add(f)
				}
				t.allow(a.typ.Of)
				types[open] = t
			}
		case "|":
			if t := types[open]; open != "" && t.Kind != Record {
				of := append(alternatives(t), alternatives(a.typ)...)
				types[open] = union(of)
			}
		}
	}
}

// alternatives returns a union's members, or t itself. The zero Type has none.
func alternatives(t Type) []Type {
	switch t.Kind {
	case Any:
		return nil
	case Union:
		return t.Of
	}
	return []Type{t}
}

// add adds a field, unless one with that name exists.
func (t *Type) add(f Field) {
	for _, have := range t.Fields {
		if have.Name == f.Name {
			return
		}
	}
	if len(t.Fields) < fieldsMax {
		t.Fields = append(t.Fields, f)
	}
}

// allow lets a record have undeclared fields, whose key and value types are given in
// others. Only the first such declaration takes effect.
func (t *Type) allow(others []Type) {
	if t.Of == nil {
		t.Of = others
	}
}

// inherit adds the fields of a class's parents, once.
func (types Types) inherit(name string, parents map[string][]string) {
	of := parents[name][:min(len(parents[name]), parentsMax)]
	delete(parents, name) // delete before recursing, in case the inheritance is cyclic
	if len(of) == 0 {
		return
	}
	t, has := types[name], map[string]bool{}
	for _, f := range t.Fields {
		has[f.Name] = true
	}
	for _, p := range of {
		if types.inherit(p, parents); types[p].Kind == Record || types[p].Kind == Map {
			t.allow(types[p].Of)
		}
		for _, f := range types[p].Fields {
			if !has[f.Name] && len(t.Fields) < fieldsMax {
				has[f.Name] = true
				t.Fields = append(t.Fields, f)
			}
		}
	}
	types[name] = t
}

// Resolve follows type names to their declaration. An undeclared name resolves to "any".
func (types Types) Resolve(t Type) Type {
	for range aliasesMax {
		if t.Kind != Named {
			return t
		}
		t = types[t.Text]
	}
	return Type{} // a cyclic alias
}

// Scripts are untrusted, so declarations beyond these limits are ignored.
const (
	typesMax   = 1000 // classes and aliases
	aliasesMax = 10   // length of an alias chain
	parentsMax = 10   // per class
	fieldsMax  = 200  // per class
)
