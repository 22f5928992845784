package generate

import (
	"encoding/json"
	"fmt"

	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// Schema is a JSON Schema in the dialect of OpenAPI 3.1.
type Schema map[string]any

// components holds the built-in schemas. No class or alias can have exactly these names. A
// value that JSON can't represent is written as an object with a single key.
var components = map[string]Schema{
	"number": {"description": "A number. NaN and infinities are encoded as an object.", "anyOf": []Schema{
		{"type": "number"}, special("$number", Schema{"enum": []string{"nan", "inf", "-inf"}}),
	}},
	"string": {"description": "A string. One that isn't valid UTF-8 is encoded as an object.", "anyOf": []Schema{
		{"type": "string"}, special("$bytes", Schema{"type": "string", "contentEncoding": "base64"}),
	}},
}

func special(key string, value Schema) Schema {
	return Schema{"type": "object", "properties": Schema{key: value}, "required": []string{key}, "additionalProperties": false}
}

// A dialect converts types to schemas. It is SchemaOf or plainSchemaOf.
type dialect func(signature.Type, signature.Types) Schema

func int64Schema() Schema { return Schema{"type": "integer", "format": "int64"} }

// SchemaOf returns the schema of t. Named types are references to #/components/schemas.
func SchemaOf(t signature.Type, types signature.Types) Schema {
	switch t.Kind {
	case signature.Nil:
		return Schema{"type": "null"}
	case signature.Boolean, signature.Integer:
		return Schema{"type": t.String()}
	case signature.Number, signature.String:
		return reference(t.String())
	case signature.Literal:
		return Schema{"const": json.RawMessage(t.Text)}
	case signature.List:
		return Schema{"type": "array", "items": SchemaOf(t.Of[0], types)}
	case signature.Map:
		return mapSchema(t, types)
	case signature.Record:
		s := record(t.Fields, types, SchemaOf)
		if len(t.Of) == 2 && types.Resolve(t.Of[0]).Kind == signature.String {
			s["additionalProperties"] = SchemaOf(t.Of[1], types)
		}
		return s
	case signature.Union:
		of := make([]Schema, len(t.Of))
		for i, o := range t.Of {
			of[i] = SchemaOf(o, types)
		}
		return Schema{"anyOf": of}
	case signature.Named:
		if _, ok := types[t.Text]; ok {
			return reference(schemaName(t.Text))
		}
	}
	return Schema{}
}

// schemaName returns the name of a type's schema. OpenAPI allows only some ASCII characters
// there, so any other byte is written in hexadecimal.
func schemaName(key string) string {
	return notInSchemaName.ReplaceAllStringFunc(key, func(s string) string { return fmt.Sprintf("-%x", s) })
}

var notInSchemaName = lazyregexp.New(`[^\w.-]`)

func reference(name string) Schema { return Schema{"$ref": "#/components/schemas/" + name} }

// numberKeys describes a table whose keys are numbers.
const numberKeys = "A table with numbers as keys. A response has an object. " +
	"In a request, an object's keys are strings, so send an array or $map."

// mapSchema returns the schema of a table with arbitrary keys. Such a table is written as
// a $map object if two keys have the same string form, like 1 and "1". A request needs
// $map if the keys are neither strings nor 1..n.
func mapSchema(t signature.Type, types signature.Types) Schema {
	value := SchemaOf(t.Of[1], types)
	switch types.Resolve(t.Of[0]).Kind {
	case signature.String:
		return Schema{"type": "object", "additionalProperties": value}
	case signature.Number, signature.Integer:
		pair := Schema{"type": "array", "prefixItems": []Schema{SchemaOf(t.Of[0], types), value}, "minItems": 2, "maxItems": 2}
		return Schema{"description": numberKeys, "anyOf": []Schema{
			{"type": []string{"array", "object"}, "items": value, "additionalProperties": value},
			special("$map", Schema{"type": "array", "items": pair}),
		}}
	}
	return Schema{"type": []string{"array", "object"}}
}

// record returns the schema of an object with the given fields. Nil fields are omitted.
func record(fields []signature.Field, types signature.Types, schemaOf dialect) Schema {
	s := Schema{"type": "object"}
	properties, required := Schema{}, []string{}
	for _, f := range fields {
		p := schemaOf(f.Type, types)
		if f.Doc != "" {
			p["description"] = f.Doc
		}
		properties[f.Name] = p
		if !types.MayBeNil(f) {
			required = append(required, f.Name)
		}
	}
	if len(properties) > 0 {
		s["properties"] = properties
	}
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}

// nullable returns the schema of f as a list element, where nil appears as null.
func nullable(f signature.Field, types signature.Types) Schema {
	s := SchemaOf(f.Type, types)
	if f.Optional && len(s) > 0 {
		s = Schema{"anyOf": []Schema{s, {"type": "null"}}}
	}
	if f.Doc != "" {
		s["description"] = f.Doc
	}
	if f.Name != "" {
		s["title"] = f.Name
	}
	return s
}
