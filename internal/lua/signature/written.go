package signature

import "slices"

// Written is like String, but shows a tuple as it was declared, and not as a list. String can't, because the state
// machine's errors contain it.
func (t Type) Written() string { return t.withTuples().String() }

// Written is like String, but shows types as Type.Written does, and also names a single result.
func (s Signature) Written() string {
	s.Params = fieldsWithTuples(s.Params)
	s.Returns = fieldsWithTuples(s.Returns)
	if len(s.Returns) != 1 || s.Returns[0].Name == "" || s.Returns[0].Name == "..." {
		return s.String()
	}
	return Signature{Params: s.Params}.String() + " -> " + s.Returns[0].Name + ": " + s.Returns[0].value()
}

// withTuples returns a type for display, in which each tuple is a name that spells it.
func (t Type) withTuples() Type {
	if tuple := exact(t); tuple.Kind == Tuple {
		return Type{Kind: Named, Text: "[" + joined(tuple.Of, func(item Type) string { return item.withTuples().Escaped() }) + "]"}
	}
	t.Of = slices.Clone(t.Of)
	for i, part := range t.Of {
		t.Of[i] = part.withTuples()
	}
	t.Fields = fieldsWithTuples(t.Fields)
	return t
}

func fieldsWithTuples(fields []Field) []Field {
	fields = slices.Clone(fields)
	for i, f := range fields {
		fields[i].Type = f.Type.withTuples()
	}
	return fields
}
