package signature

import "maps"

// A Matcher tells whether types are the same in two versions of the scripts. The zero value is
// ready to use.
type Matcher struct {
	matched map[ID]bool // pairs of named types that are known to be the same
	steps   int
	hasher  Hasher
}

// matchStepsMax limits the work of a Matcher. What lies beyond it counts as changed.
const matchStepsMax = 1 << 17

// Same reports whether two parameters or results have the same type, once names are resolved.
func (m *Matcher) Same(was Field, wasTypes Types, is Field, isTypes Types) bool {
	type pair struct{ was, is Field }
	seen := map[ID]bool{}
	for todo := []pair{{was, is}}; len(todo) > 0; todo = todo[1:] {
		if m.steps > matchStepsMax || todo[0].was.Optional != todo[0].is.Optional {
			return false
		}
		a, b := todo[0].was.Type, todo[0].is.Type
		if a.Kind == Named || b.Kind == Named {
			names := m.hasher.pairID(a, b)
			if seen[names] || m.matched[names] {
				continue
			}
			seen[names] = true
		}
		a, b = exact(wasTypes.Resolve(a)), exact(isTypes.Resolve(b))
		if a.Kind != b.Kind || a.Value != b.Value || len(a.Of) != len(b.Of) || len(a.Fields) != len(b.Fields) {
			return false
		}
		m.steps += len(a.Of) + len(a.Fields)
		for i := range a.Of {
			todo = append(todo, pair{Field{Type: a.Of[i]}, Field{Type: b.Of[i]}})
		}
		for i, f := range a.Fields {
			if !f.sameKey(b.Fields[i]) {
				return false
			}
			todo = append(todo, pair{f, b.Fields[i]})
		}
	}
	if m.matched == nil {
		m.matched = map[ID]bool{}
	}
	maps.Copy(m.matched, seen)
	return true
}
