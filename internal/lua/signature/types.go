package signature

import (
	"slices"
	"strings"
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
	Kind Kind
	// Text is a Literal's value, or a Named type's key in Types. For the Record of a class,
	// it is the declared name, which differs from the key if scripts disagree about the name.
	// For Any, it is the name that could not be resolved, if any.
	Text string
	// Of holds the parts of a List, Map, Union or Tuple. For a Record, it holds pairs of
	// key and value types for the entries that are not Fields. For a Named type as written,
	// it holds the type arguments.
	Of     []Type
	Fields []Field // for Record

	// For strict objects:
	Value any // a Literal's string, float64 or bool
	// Exact, if not nil, is a narrower type that generated clients can't express: a Tuple, a
	// Record with keys other than strings, or the Named instance of a generic type.
	Exact     *Type
	Unchecked string // the reason why no value can be checked against this type, if any
}

// builtin holds the types that Lua and LuaLS predefine.
var builtin = map[string]Type{
	"any": {}, "unknown": {}, "self": cannotCheck("self"),
	"userdata": cannotCheck("userdata"), "lightuserdata": cannotCheck("lightuserdata"), "thread": cannotCheck("thread"),
	"nil": {Kind: Nil}, "void": {Kind: Nil},
	"boolean": {Kind: Boolean}, "number": {Kind: Number}, "integer": {Kind: Integer}, "string": {Kind: String},
	"true": {Kind: Literal, Text: "true", Value: true}, "false": {Kind: Literal, Text: "false", Value: false},
	"table": {Kind: Map, Of: []Type{{}, {}}}, "function": {Kind: Function}, "fun": {Kind: Function},
}

func cannotCheck(what string) Type { return Type{Unchecked: "a strict object can't check " + what} }

// String formats the type in annotation syntax.
func (t Type) String() string { return htmlEscapes.Replace(t.Escaped()) }

// htmlEscapes undoes JSON's escapes for HTML. An escaped backslash can't begin one.
var htmlEscapes = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

// Escaped is like String, but shows each literal as its Text, in which <, > and & are escaped.
func (t Type) Escaped() string {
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
	case Literal:
		return t.Text
	case Named:
		if len(t.Of) > 0 {
			return t.Text + "<" + joined(t.Of, Type.Escaped) + ">"
		}
		return t.Text
	case List:
		if k := t.Of[0].Kind; k == Union || k == Function {
			return "(" + t.Of[0].Escaped() + ")[]"
		}
		return t.Of[0].Escaped() + "[]"
	case Map:
		if t.Of[0].Kind == Any && t.Of[1].Kind == Any {
			return "table"
		}
		return "table<" + t.Of[0].Escaped() + ", " + t.Of[1].Escaped() + ">"
	case Record:
		return "{" + joined(t.Fields, func(f Field) string { return f.name() + ": " + f.Type.Escaped() }) + "}"
	case Union:
		texts := make([]string, len(t.Of))
		for i, o := range t.Of {
			texts[i] = o.Escaped()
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

// union returns the type that allows the values of all the given types.
func union(types []Type) Type {
	of := make([]Type, 0, len(types))
	for _, t := range types {
		switch t.Kind {
		case Any:
			return t
		case Union:
			of = append(of, t.Of...)
		default:
			of = append(of, t)
		}
	}
	switch len(of) {
	case 0:
		return Type{Kind: Nil}
	case 1:
		return of[0]
	}
	return Type{Kind: Union, Of: of}
}

// tuple returns the type of a list whose elements have the given types.
func tuple(each []Type) Type {
	return Type{Kind: List, Of: []Type{union(each)}, Exact: &Type{Kind: Tuple, Of: each}}
}

// anyTable returns a type that is exact for strict objects, and any table for clients.
func anyTable(exact Type) Type { return Type{Kind: Map, Of: []Type{{}, {}}, Exact: &exact} }

// narrowed returns a record as it is if all its fields have names. If they have the keys 1
// to n instead, it returns a tuple.
func narrowed(record Type) Type {
	if !slices.ContainsFunc(record.Fields, func(f Field) bool { return f.Key != nil }) {
		return record
	}
	each := make([]Type, len(record.Fields))
	for i, f := range record.Fields {
		if f.Key != any(float64(i+1)) || len(record.Of) > 0 {
			return anyTable(record)
		}
		each[i] = f.Type
		if f.Optional {
			each[i] = union([]Type{f.Type, {Kind: Nil}})
		}
	}
	return tuple(each)
}

// Types maps keys to aliases and classes (as Records). A type's key is its name, unless
// another type of that name came first.
type Types map[string]Type

// aliasesMax limits the length of an alias chain.
const aliasesMax = 10

// Resolve follows type names to their declaration. An undeclared name resolves to "any".
func (types Types) Resolve(t Type) Type {
	for range aliasesMax {
		if t.Kind != Named {
			return t
		}
		t = types.Declared(&t)
	}
	return Type{} // a cyclic alias
}

// Unresolved returns the names in the fields' types that stand for "any", because the scripts
// don't declare them or disagree about them.
func (types Types) Unresolved(fields []Field) (names []string) {
	seen := map[string]bool{}
	for pending := []Type{{Kind: Record, Fields: fields}}; len(pending) > 0; pending = pending[1:] {
		switch t := pending[0]; {
		case t.Kind == Any && t.Text != "" && !slices.Contains(names, t.Text):
			names = append(names, t.Text)
		case t.Kind == Named && !seen[t.Text]:
			seen[t.Text] = true
			pending = append(pending, types.Declared(&t))
		default:
			pending = append(pending, t.Of...)
			for _, f := range t.Fields {
				pending = append(pending, f.Type)
			}
		}
	}
	return names
}

// Declared returns the type that a Named type stands for, which may be Named too.
func (types Types) Declared(named *Type) Type {
	if named.Exact != nil {
		return types[named.Exact.Text]
	}
	return types[named.Text]
}
