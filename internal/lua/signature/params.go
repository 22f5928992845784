package signature

import "slices"

// Param returns the parameter that receives argument i, counting from 0. If there is none,
// it returns a parameter of type "any".
func (s Signature) Param(i int) Field {
	last := len(s.Params) - 1
	switch {
	case i <= last:
		return s.Params[i]
	case last >= 0 && s.Params[last].Name == "...":
		return s.Params[last]
	}
	return Field{}
}

// MayBeNil reports whether a parameter, a result or a field may be nil or absent.
func (types Types) MayBeNil(f Field) bool {
	t := types.Resolve(f.Type)
	if t.Kind == Union && slices.ContainsFunc(t.Of, func(o Type) bool { return o.Kind == Nil }) {
		return true
	}
	return f.Optional || t.Kind == Any || t.Kind == Nil
}

// Only reports whether every non-nil value of t has the given kind, String or Number.
// Callers that receive untyped text use it to distinguish 12345 from "12345".
func (types Types) Only(t Type, kind Kind) bool {
	steps := unionStepsMax
	return t.Kind != Nil && types.only(t, kind, &steps)
}

// unionStepsMax bounds the alternatives that Only visits: aliases may be cyclic.
const unionStepsMax = 1000

func (types Types) only(t Type, kind Kind, steps *int) bool {
	if *steps--; *steps < 0 {
		return false
	}
	switch t = types.Resolve(t); t.Kind {
	case Union:
		return !slices.ContainsFunc(t.Of, func(o Type) bool { return o.Kind != Nil && !types.only(o, kind, steps) })
	case Integer:
		return kind == Number
	case Literal:
		return kind == String && t.Text[0] == '"'
	}
	return t.Kind == kind
}
