package sqlquery

import (
	"slices"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// DeclaresField reports whether a class, which may be nil, names a field of the rows at a path, even one without a column.
func DeclaresField(class *api.Class, path command.Path, name string) bool {
	return slices.ContainsFunc(declarationAt(class, path).fields, func(f signature.Field) bool { return f.Name == name })
}
