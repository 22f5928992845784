package shape

import (
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// FormOf returns the form of a table whose type is a List, a Map or a Record.
func FormOf(t signature.Type, types signature.Types) codec.Form {
	if t.Kind == signature.List {
		return codec.ListForm
	}
	for pair := range slices.Chunk(t.Of, 2) {
		isAny := types.Resolve(pair[0]).Kind == signature.Any
		switch {
		case isAny && t.Kind == signature.Map:
			return codec.AnyForm
		case !isAny && !types.Only(pair[0], signature.String):
			return codec.KeyedForm
		}
	}
	return codec.NamedForm
}

// Annotated is the Shape and the Table of a type annotation. It is nil if the type allows no table.
// It is immutable.
//
// In a union, a field with literal values tells the records apart. Unlike in a schema, several tables may
// remain. The first then decides the form, and the first that declares a table under a key decides that one's.
type Annotated struct {
	tables []signature.Type
	types  signature.Types
	form   codec.Form
	flat   bool
	each   *Annotated // that of all entries of a list or a map, if it has been prepared
}

// Of returns the shape of a type.
func Of(t signature.Type, types signature.Types) *Annotated { return prepared(t, types, preparedDepth) }

// preparedDepth is the number of nested lists and maps whose entries share a shape. Aliases may be cyclic.
const preparedDepth = 3

func prepared(t signature.Type, types signature.Types, depth int) *Annotated {
	steps := stepsMax
	a := oneOf(appendTables(nil, t, types, &steps), types)
	if a == nil || len(a.tables) > 1 || depth == 0 {
		return a
	}
	switch table := &a.tables[0]; {
	case table.Kind == signature.Record:
	case table.Exact == nil:
		a.each = prepared(table.Of[len(table.Of)-1], types, depth-1)
		a.flat = a.each == nil
	case table.Kind == signature.List: // a tuple, with the union of its items
		a.flat = prepared(table.Of[0], types, 0) == nil
	}
	return a
}

func oneOf(tables []signature.Type, types signature.Types) *Annotated {
	if len(tables) == 0 {
		return nil
	}
	return &Annotated{tables: tables, types: types, form: FormOf(tables[0], types)}
}

// stepsMax limits the traversal of one type, because aliases may be cyclic.
const stepsMax = 100

// appendTables appends the table types among t's alternatives.
func appendTables(tables []signature.Type, t signature.Type, types signature.Types, steps *int) []signature.Type {
	if *steps--; *steps < 0 {
		return tables
	}
	switch t.Kind {
	case signature.Named:
		return appendTables(tables, types.Declared(&t), types, steps)
	case signature.Union:
		for _, one := range t.Of {
			tables = appendTables(tables, one, types, steps)
		}
	case signature.List, signature.Map, signature.Record:
		return append(tables, t)
	}
	return tables
}

// Table implements Shape.
func (a *Annotated) Table(encoded []byte) Table {
	if a == nil {
		return nil
	}
	if len(a.tables) == 1 {
		return a
	}
	possible := slices.DeleteFunc(slices.Clone(a.tables), func(t signature.Type) bool { return a.hasOtherTag(encoded, t) })
	if len(possible) == 0 {
		return nil
	}
	return oneOf(possible, a.types)
}

// hasOtherTag reports whether an encoded table lacks the literal value that a record requires of one of its fields.
func (a *Annotated) hasOtherTag(encoded []byte, record signature.Type) bool {
	for _, f := range record.Fields {
		tags := []signature.Type{a.types.Resolve(f.Type)}
		if tags[0].Kind == signature.Union {
			tags = tags[0].Of
		}
		if f.Optional || slices.ContainsFunc(tags, func(t signature.Type) bool { return t.Kind != signature.Literal }) {
			continue
		}
		value := ScalarField(encoded, f.Name)
		if !slices.ContainsFunc(tags, func(t signature.Type) bool { return t.Value == value }) {
			return true
		}
	}
	return false
}

// Form implements Table.
func (a *Annotated) Form() codec.Form {
	if a == nil {
		return codec.AnyForm
	}
	return a.form
}

// Flat implements Table.
func (a *Annotated) Flat() bool { return a.flat }

// Under implements Table.
func (a *Annotated) Under(key []byte) Shape {
	if a.each != nil {
		return a.each
	}
	switch r := codec.NewReader(key); r.Peek() {
	case codec.KindString:
		return a.At(r.String())
	case codec.KindInt:
		return a.At(int(r.Number()))
	}
	return a.At(nil)
}

// At returns the shape of an entry. Its key is a string, an int for a position, or any other value.
func (a *Annotated) At(key any) *Annotated {
	if a == nil || a.flat {
		return nil
	}
	if a.each != nil {
		return a.each
	}
	for _, table := range a.tables {
		if entry := Of(a.entryType(table, key), a.types); entry != nil {
			return entry
		}
	}
	return nil
}

// entryType returns the type of a table's entry, or "any".
func (a *Annotated) entryType(table signature.Type, key any) signature.Type {
	if table.Exact != nil {
		table = *table.Exact
	}
	position, _ := key.(int)
	switch {
	case table.Kind == signature.List && position >= 1:
		return table.Of[0]
	case table.Kind == signature.Tuple && position >= 1 && position <= len(table.Of):
		return table.Of[position-1]
	case table.Kind == signature.List, table.Kind == signature.Tuple:
		return signature.Type{}
	}
	if f, ok := fieldOf(table, key); ok {
		return f.Type
	}
	_, isString := key.(string)
	for pair := range slices.Chunk(table.Of, 2) {
		if len(table.Of) == 2 || a.types.Only(pair[0], signature.String) == isString {
			return pair[1]
		}
	}
	return signature.Type{}
}

func fieldOf(record signature.Type, key any) (signature.Field, bool) {
	name, isString := key.(string)
	for i := range record.Fields {
		if f := &record.Fields[i]; isString && f.Name == name {
			return *f, true
		}
	}
	return signature.Field{}, false
}

// IsOptionalField reports whether a record declares a field with the given key, and allows it to be nil.
func (a *Annotated) IsOptionalField(key any) bool {
	return a != nil && slices.ContainsFunc(a.tables, func(table signature.Type) bool {
		f, ok := fieldOf(table, key)
		return ok && a.types.MayBeNil(f)
	})
}

// Results is the Shape of the array that holds a method's results. It is nil if none is declared as a table.
// It is immutable.
type Results struct {
	shapes []*Annotated
	more   *Annotated // that of any further results
}

// OfResults returns the shape of a method's results.
func OfResults(returns []signature.Field, types signature.Types) *Results {
	r := &Results{}
	for _, f := range returns {
		r.shapes = append(r.shapes, Of(f.Type, types))
	}
	if !slices.ContainsFunc(r.shapes, func(a *Annotated) bool { return a != nil }) {
		return nil
	}
	if last := len(returns) - 1; returns[last].Name == "..." {
		r.more = r.shapes[last]
	}
	return r
}

// Bytes estimates the memory of r, without the declarations that it refers to.
func (r *Results) Bytes() (n int64) {
	const annotatedBytes, tableBytes = 96, 112
	if r == nil {
		return 0
	}
	for _, a := range r.shapes {
		for ; a != nil; a = a.each {
			n += int64(annotatedBytes + tableBytes*cap(a.tables))
		}
	}
	return n
}

// Table implements Shape.
func (r *Results) Table([]byte) Table {
	if r == nil {
		return nil
	}
	return r
}

// Form implements Table.
func (r *Results) Form() codec.Form { return codec.ListForm }

// Flat implements Table.
func (r *Results) Flat() bool { return false }

// Under implements Table.
func (r *Results) Under(key []byte) Shape {
	position := codec.NewReader(key)
	if i := int(position.Int()) - 1; i < len(r.shapes) {
		return r.shapes[i]
	}
	return r.more
}
