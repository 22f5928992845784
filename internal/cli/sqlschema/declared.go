package sqlschema

import (
	"slices"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// A Declaration is what a schema says about one table. It is zero without a schema.
type Declaration struct {
	key, row signature.Shape
	Fields   []signature.Field
	isTable  bool // the schema allows only a table there, or nil
	Closed   bool // no row can have another field
}

// DeclarationAt returns what a class, which may be nil, says about the table at a path.
func DeclarationAt(class *catalog.Class, path command.Path) Declaration {
	if class == nil {
		return Declaration{}
	}
	shape := class.Shape
	for _, key := range path {
		name := ""
		if r := codec.NewReader(key); r.Peek() == codec.KindString {
			name = r.String()
		}
		shape = shape.At(name)
	}
	key, row := shape.Entries()
	return Declaration{key: key, row: row, Fields: row.Fields(), isTable: shape.IsTable(), Closed: !row.IsOpen() && !class.Suspended}
}

// Declared returns the columns that a class, which may be nil, declares for the table at a path.
func Declared(class *catalog.Class, path command.Path) []signature.Field {
	return DeclarationAt(class, path).Typed()
}

// RulesOut reports whether a class, which may be nil, allows no table with rows at a path.
func RulesOut(class *catalog.Class, path command.Path) bool {
	return class != nil && DeclarationAt(class, path).key.Type.Kind == signature.Nil
}

// DeclaresField reports whether a class, which may be nil, names a field of the rows at a path, even one without a column.
func DeclaresField(class *catalog.Class, path command.Path, name string) bool {
	return slices.ContainsFunc(DeclarationAt(class, path).Fields, func(f signature.Field) bool { return f.Name == name })
}

// Columns returns the declared fields that SQL can tell apart from each other, and from the fields that rows have.
func (decl Declaration) Columns(inRows []string) []string {
	var names []string
	for _, f := range decl.Fields {
		names = append(names, f.Name)
	}
	usable := FieldColumns(slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, inRows)))))
	return slices.DeleteFunc(names, func(name string) bool {
		_, ok := slices.BinarySearch(usable, name)
		return !ok
	})
}

// Typed returns the declared columns. They include ValueColumn unless the fields show the whole of each entry.
func (decl Declaration) Typed() []signature.Field {
	if !decl.isTable {
		return nil
	}
	columns := []signature.Field{{Name: KeyColumn, Type: decl.key.Type}}
	usable := decl.Columns(nil)
	for _, f := range decl.Fields {
		if slices.Contains(usable, f.Name) {
			columns = append(columns, f)
		}
	}
	if !decl.row.IsRecord() || decl.row.IsOpen() || len(usable) < len(decl.Fields) {
		columns = append(columns, signature.Field{Name: ValueColumn, Type: decl.row.Type})
	}
	return columns
}
