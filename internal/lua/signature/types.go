package signature

import (
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// Kind of a type.
type Kind uint8

const (
	Any      Kind = iota // also what is unknown or malformed
	Nil                  // within a union of a list's elements, or alone
	Boolean              //
	Number               //
	Integer              //
	String               //
	Literal              // one value: Text is it as JSON: "red" with its quotes, 3, true
	List                 // a table with keys 1..n: Of has the type of the elements
	Map                  // another table: Of has the types of keys and values
	Record               // a table with the keys in Fields
	Union                // one of Of
	Function             // exists at clients only
	Named                // what @class or @alias declares as Text, see Types.Resolve
	Tuple                // only as a Type.Exact: Of has the type of each element
)

// Type of a value. The zero Type is any.
type Type struct {
	Kind   Kind
	Text   string  // Literal, Named
	Of     []Type  // List, Map, Union, Tuple; of a Record that allows other keys, as of a Map
	Fields []Field // Record

	// For strict objects:
	Value any   // of a Literal: a string, float64 or bool
	Exact *Type // if not nil, a narrower type that generated clients can't express
	Enum  bool  // declared by @enum, whose values are in code: Kind is Any
}

// builtin are the types that Lua and LuaLS have.
var builtin = map[string]Type{
	"any": {}, "unknown": {}, "self": {}, "userdata": {}, "lightuserdata": {}, "thread": {},
	"nil": {Kind: Nil}, "void": {Kind: Nil},
	"boolean": {Kind: Boolean}, "number": {Kind: Number}, "integer": {Kind: Integer}, "string": {Kind: String},
	"true": {Kind: Literal, Text: "true", Value: true}, "false": {Kind: Literal, Text: "false", Value: false},
	"table": {Kind: Map, Of: []Type{{}, {}}}, "function": {Kind: Function}, "fun": {Kind: Function},
}

// String is the type as an annotation has it.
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

// orNil splits a type into what it is when it isn't nil, and whether it may be nil.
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

// union is one of several types.
func union(of []Type) Type {
	switch len(of) {
	case 0:
		return Type{Kind: Nil}
	case 1:
		return of[0]
	}
	return Type{Kind: Union, Of: of}
}

// Types are the classes, each a Record, and the aliases of scripts, by name. As in
// LuaLS, all scripts share them, and a class that is declared twice has the fields of
// both.
type Types map[string]Type

// ReadTypes reads what the scripts of a cluster declare; it looks at every line once.
func ReadTypes(scripts []command.Script) Types {
	types, parents := Types{}, map[string][]string{}
	for _, s := range scripts {
		if strings.Contains(s.Source, "@class") || strings.Contains(s.Source, "@alias") || strings.Contains(s.Source, "@enum") {
			types.read(s.Source, parents)
		}
	}
	for name := range parents {
		types.inherit(name, parents)
	}
	return types
}

func (types Types) read(source string, parents map[string][]string) {
	var open string // the class or alias that the lines after it belong to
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

// alternatives of a type; any, the zero Type, stands for none yet.
func alternatives(t Type) []Type {
	switch t.Kind {
	case Any:
		return nil
	case Union:
		return t.Of
	}
	return []Type{t}
}

// add adds a field; the first of a name counts.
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

// allow lets a record have other keys, given as the Of of a Map. The first declaration counts.
func (t *Type) allow(others []Type) {
	if t.Of == nil {
		t.Of = others
	}
}

// inherit adds the fields of a class's parents, once.
func (types Types) inherit(name string, parents map[string][]string) {
	of := parents[name][:min(len(parents[name]), parentsMax)]
	delete(parents, name) // before the parents, which may have this one as theirs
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

// Resolve is what a type stands for: it looks up names. One that nobody declares is
// any.
func (types Types) Resolve(t Type) Type {
	for range aliasesMax {
		if t.Kind != Named {
			return t
		}
		t = types[t.Text]
	}
	return Type{} // an alias of itself
}

// What is beyond these is left out: scripts of anybody are read here.
const (
	typesMax   = 1000 // classes and aliases
	aliasesMax = 10   // that name one another
	parentsMax = 10   // of a class
	fieldsMax  = 200  // of a class
)
