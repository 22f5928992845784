package catalog

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// Schemas returns the schema of an object, or none. For an empty name it returns those of all prototypes.
func Schemas(query QueryFunc, object string) ([]command.Schema, error) {
	r, err := query(command.AppendListSchemas(nil, object))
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
	schemas, err := Schemas(query, object)
	if err != nil || len(schemas) == 0 {
		return nil, err
	}
	shape, ok := signature.ReadShape(d.Scripts, schemas[0])
	if !ok { // a deploy has outdated d
		return nil, nil
	}
	return &Class{schemas[0], shape}, nil
}
