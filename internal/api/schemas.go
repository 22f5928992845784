package api

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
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
