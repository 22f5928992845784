package generate

import (
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// A list whose items are optional, such as (number?)[], arrives as a map if it has a gap. This file
// widens the types of results accordingly. A parameter keeps its type, because a list is always accepted.
// Go needs no wider type, because client.Scan returns an error for a gap that a slice can't represent.

// typesWithGaps returns the classes and aliases, of which it widens those that the objects' results use.
func typesWithGaps(objects []command.Object, signatures *signature.Signatures) signature.Types {
	types := signature.Types{}
	maps.Copy(types, signatures.Types)
	results := func(s signature.Signature) []signature.Field { return s.Returns }
	for t := range usedTypes(objects, signatures, signatures.Types, results) {
		if declared, ok := signatures.Types[t.Text]; ok && t.Kind == signature.Named {
			types[t.Text] = withGaps(declared, signatures.Types)
		}
	}
	return types
}

// fieldsWithGaps applies withGaps to a method's results, or to a record's fields.
func fieldsWithGaps(fields []signature.Field, types signature.Types) []signature.Field {
	fields = slices.Clone(fields)
	for i, f := range fields {
		fields[i].Type = withGaps(f.Type, types)
	}
	return fields
}

// withGaps replaces each list in t that may have a gap with the union of that list and a map.
func withGaps(t signature.Type, types signature.Types) signature.Type {
	t.Fields = fieldsWithGaps(t.Fields, types)
	t.Of = slices.Clone(t.Of)
	for i, part := range t.Of {
		t.Of[i] = withGaps(part, types)
	}
	if !mayHaveGap(t, types) {
		return t
	}
	item := t.Of[0]
	if hasTableWithGaps(item) {
		item = signature.Type{} // repeating it would double the type's size at each level
	}
	sparse := signature.Type{Kind: signature.Map, Of: []signature.Type{{Kind: signature.Integer}, item}}
	return signature.Type{Kind: signature.Union, Text: gapsMark, Of: []signature.Type{t, sparse}}
}

// gapsMark is the Text of the unions that withGaps creates. Other unions have none.
const gapsMark = "list with gaps"

func isTableWithGaps(t signature.Type) bool { return t.Kind == signature.Union && t.Text == gapsMark }

func hasTableWithGaps(t signature.Type) bool {
	inField := func(f signature.Field) bool { return hasTableWithGaps(f.Type) }
	return isTableWithGaps(t) || slices.ContainsFunc(t.Of, hasTableWithGaps) || slices.ContainsFunc(t.Fields, inField)
}

// mayHaveGap reports whether t is a list in which an item other than the last is declared optional.
func mayHaveGap(t signature.Type, types signature.Types) bool {
	if t.Kind != signature.List {
		return false
	}
	items := t.Of
	if tuple := t.Exact; tuple != nil {
		items = tuple.Of[:max(len(tuple.Of)-1, 0)]
	}
	seen := map[string]bool{}
	for pending := slices.Clone(items); len(pending) > 0; pending = pending[1:] {
		switch item := pending[0]; {
		case item.Kind == signature.Nil:
			return true
		case item.Kind == signature.Union:
			pending = append(pending, item.Of...)
		case item.Kind == signature.Named && !seen[item.String()]:
			seen[item.String()] = true
			pending = append(pending, types.Declared(&item))
		}
	}
	return false
}
