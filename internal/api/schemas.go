package api

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// Schemas returns the schema of an object that d describes, or none. For an empty name it returns those of all
// prototypes. They are not part of a description, since older clients couldn't decode that.
func Schemas(query QueryFunc, d *command.Description, object string) ([]command.Schema, error) {
	// An older node would count the query as denied, so ask only if a script has the option.
	if !slices.ContainsFunc(d.Scripts, func(s command.Script) bool { return strings.Contains(s.Source, "schema") }) {
		return nil, nil
	}
	r, err := query(command.AppendListSchemas(nil, object))
	if command.Unsupported(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return command.DecodeSchemas(r.Values)
}

// A Class is an object's schema with its types.
type Class struct {
	command.Schema
	signature.Shape
}

// ClassOf returns the class of an object that d describes, or nil if it has none.
func ClassOf(query QueryFunc, d *command.Description, object string) (*Class, error) {
	schemas, err := Schemas(query, d, object)
	if err != nil || len(schemas) == 0 {
		return nil, err
	}
	shape, ok := signature.ReadShape(d.Scripts, schemas[0])
	if !ok { // a deploy has outdated d
		return nil, nil
	}
	return &Class{schemas[0], shape}, nil
}
