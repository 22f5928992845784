package generate

import (
	"cmp"
	"iter"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// usedTypes yields the types that occur in a part of the objects' signatures, and in what those name. It yields
// each name once.
func usedTypes(
	objects []command.Object, signatures *signature.Signatures, types signature.Types, part func(signature.Signature) []signature.Field,
) iter.Seq[signature.Type] {
	return func(yield func(signature.Type) bool) {
		var pending []signature.Type
		visited := map[string]bool{} // prototypes, each of which may have many instances
		for _, o := range objects {
			prototype := cmp.Or(o.Prototype, o.Name)
			if visited[prototype] {
				continue
			}
			visited[prototype] = true
			for _, m := range methods(o) {
				pending = append(pending, signature.Type{Fields: part(signatures.Of(o.Name, m))})
			}
		}
		seen := map[string]bool{}
		for ; len(pending) > 0; pending = pending[1:] {
			t := pending[0]
			isNamed := t.Kind == signature.Named
			if (!isNamed || !seen[t.Text]) && !yield(t) {
				return
			}
			if isNamed && !seen[t.Text] {
				seen[t.Text] = true
				pending = append(pending, types[t.Text])
			}
			if isNamed && t.Exact != nil { // an instance of a generic type
				pending = append(pending, *t.Exact)
			}
			pending = append(pending, t.Of...)
			for _, f := range t.Fields {
				pending = append(pending, f.Type)
			}
		}
	}
}

// sentRecords returns the records that occur in the objects' parameters, by identityOf their fields.
func sentRecords(objects []command.Object, signatures *signature.Signatures, types signature.Types) map[string]bool {
	sent := map[string]bool{}
	params := func(s signature.Signature) []signature.Field { return s.Params }
	for t := range usedTypes(objects, signatures, types, params) {
		if t.Kind == signature.Record {
			sent[identityOf(uniqueFields(t.Fields))] = true
		}
	}
	return sent
}
