package machine3

import (
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

type (
	// Type is an annotated type.
	Type = signature.Type
	// Field is a parameter, a result or a field of a table.
	Field = signature.Field
)

// builtin holds the types that Lua and LuaLS predefine.
var builtin = map[string]Type{
	"any": {}, "unknown": {}, "self": {}, "userdata": {}, "lightuserdata": {}, "thread": {},
	"nil": {Kind: signature.Nil}, "void": {Kind: signature.Nil},
	"boolean": {Kind: signature.Boolean}, "number": {Kind: signature.Number}, "integer": {Kind: signature.Integer}, "string": {Kind: signature.String},
	"true": {Kind: signature.Literal, Text: "true", Value: true}, "false": {Kind: signature.Literal, Text: "false", Value: false},
	"table": {Kind: signature.Map, Of: []Type{{}, {}}}, "function": {Kind: signature.Function}, "fun": {Kind: signature.Function},
}

// orNil removes nil from the values that t allows, and reports whether t allowed nil.
func orNil(t Type) (Type, bool) {
	if t.Kind != signature.Union {
		return t, false
	}
	var rest []Type
	for _, o := range t.Of {
		if o.Kind != signature.Nil {
			rest = append(rest, o)
		}
	}
	return union(rest), len(rest) < len(t.Of)
}

func union(of []Type) Type {
	switch len(of) {
	case 0:
		return Type{Kind: signature.Nil}
	case 1:
		return of[0]
	}
	return Type{Kind: signature.Union, Of: of}
}

// declared maps names to the scripts' aliases and classes (as Records). As in LuaLS, all
// scripts share one namespace, and a class that is declared twice has the fields of both.
type declared map[string]Type

// readTypes reads the types that the scripts declare, in one pass over their lines.
func readTypes(scripts []command.Script) signature.Types {
	types, parents := declared{}, map[string][]string{}
	for _, s := range scripts {
		if strings.Contains(s.Source, "@class") || strings.Contains(s.Source, "@alias") || strings.Contains(s.Source, "@enum") {
			types.read(s.Source, parents)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(parents)) { // sorted, because the result for cyclic classes depends on the order
		types.inherit(name, parents)
	}
	return signature.Types(types)
}

func (types declared) read(source string, parents map[string][]string) {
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
			if t.Kind != signature.Record {
				t = Type{Kind: signature.Record}
			}
			allow(&t, a.typ.Of)
			open, types[a.name] = a.name, t
			parents[a.name] = append(parents[a.name], a.parents...)
		case "alias", "enum":
			open, types[a.name] = a.name, a.typ
		case "field":
			if t := types[open]; t.Kind == signature.Record {
				for _, f := range a.fields {
					add(&t, f)
				}
				allow(&t, a.typ.Of)
				types[open] = t
			}
		case "|":
			if t := types[open]; open != "" && t.Kind != signature.Record {
				of := append(alternatives(t), alternatives(a.typ)...)
				types[open] = union(of)
			}
		}
	}
}

// alternatives returns a union's members, or t itself. The zero Type has none.
func alternatives(t Type) []Type {
	switch t.Kind {
	case signature.Any:
		return nil
	case signature.Union:
		return t.Of
	}
	return []Type{t}
}

// add adds a field, unless one with that name exists.
func add(t *Type, f Field) {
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
func allow(t *Type, others []Type) {
	if t.Of == nil {
		t.Of = others
	}
}

// inherit adds the fields of a class's parents, once.
func (types declared) inherit(name string, parents map[string][]string) {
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
		types.inherit(p, parents)
		if types[p].Kind == signature.Record || types[p].Kind == signature.Map {
			allow(&t, types[p].Of)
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

// Scripts are untrusted, so declarations beyond these limits are ignored.
const (
	typesMax   = 1000 // classes and aliases
	parentsMax = 10   // per class
	fieldsMax  = 200  // per class
)
