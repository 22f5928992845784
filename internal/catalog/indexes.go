package catalog

import "github.com/syncsh/syncsh/internal/command"

// Indexes returns the declared indexes of an object.
func Indexes(query QueryFunc, object string) ([]command.DeclaredIndex, error) {
	r, err := query(command.AppendListIndexes(nil, object))
	if err != nil {
		return nil, err
	}
	return command.DecodeDeclaredIndexes(r.Values)
}
