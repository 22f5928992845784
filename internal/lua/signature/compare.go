package signature

import "slices"

// This file compares two versions of a method's parameters, for the report of a deploy.

// Required returns the number of arguments that a call needs, so that it omits no parameter
// whose type excludes nil.
func (types Types) Required(params []Field) (n int) {
	for i, p := range params {
		if fits, _ := Compare(Field{Type: Type{Kind: Nil}}, nil, p, types); !fits && p.Name != "..." {
			n = i + 1
		}
	}
	return n
}

// Compare compares a parameter with its next version. The fits result is true if every value
// that was valid still is. The unchecked result is true if the type, or a part of it, gives way
// to "any" or "table".
func Compare(was Field, wasTypes Types, is Field, isTypes Types) (fits, unchecked bool) {
	c := comparison{was: wasTypes, is: isTypes}
	fits = c.field(was, is)
	return fits, c.unchecked
}

// comparisonStepsMax limits the work for one parameter. What lies beyond it counts as changed.
const comparisonStepsMax = 1 << 17

type comparison struct {
	was, is   Types
	open      []string // the named types that are being compared with their next versions
	steps     int
	unchecked bool
}

func (c *comparison) field(was, is Field) bool {
	return (!was.Optional || is.Optional || c.accepts(is.Type, Type{Kind: Nil})) && (was.Type.Kind == Nil && is.Optional || c.fits(was.Type, is.Type))
}

// accepts is like fits, but does not record what becomes unchecked.
func (c *comparison) accepts(is, was Type) bool {
	defer func(before bool) { c.unchecked = before }(c.unchecked)
	return c.fits(was, is)
}

func (c *comparison) fits(was, is Type) bool {
	if c.steps++; c.steps > comparisonStepsMax || len(c.open) > 100 {
		return false
	}
	if was.Kind == Named || is.Kind == Named {
		pair := was.String() + " " + is.String()
		if slices.Contains(c.open, pair) { // a recursive type
			return true
		}
		c.open = append(c.open, pair)
		defer func() { c.open = c.open[:len(c.open)-1] }()
	}
	was, is = exact(c.was.Resolve(was)), exact(c.is.Resolve(is))
	switch {
	case is.Kind == Any:
		c.unchecked = c.unchecked || was.Kind != Any
		return true
	case was.Kind == Union:
		return !slices.ContainsFunc(was.Of, func(t Type) bool { return !c.fits(t, is) })
	case is.Kind == Union:
		return slices.ContainsFunc(is.Of, func(t Type) bool { return c.accepts(t, was) && c.fits(was, t) })
	case isAnyTable(is) && (was.Kind == List || was.Kind == Map || was.Kind == Record || was.Kind == Tuple):
		c.unchecked = c.unchecked || !isAnyTable(was)
		return true
	case was.Kind == Literal:
		switch v := was.Value.(type) {
		case string:
			return is.Kind == String || is.Value == v
		case float64:
			return is.Kind == Number || is.Kind == Integer && v == float64(int64(v)) || is.Value == v
		}
		return is.Kind == Boolean || is.Kind == Literal && is.Text == was.Text
	case was.Kind != is.Kind || len(was.Of) > len(is.Of):
		return was.Kind == Integer && is.Kind == Number
	}
	return c.parts(was, is)
}

// parts compares the elements and fields of two types of the same kind.
func (c *comparison) parts(was, is Type) bool {
	fits, kept := was.Kind != Tuple || len(was.Of) == len(is.Of), 0
	for i := range was.Of {
		fits = c.fits(was.Of[i], is.Of[i]) && fits
	}
	for _, f := range is.Fields {
		if at := slices.IndexFunc(was.Fields, func(old Field) bool { return old.Name == f.Name && old.Key == f.Key }); at >= 0 {
			fits = c.field(was.Fields[at], f) && fits
			kept++
		} else if !f.Optional && !c.accepts(f.Type, Type{Kind: Nil}) {
			fits = false
		}
	}
	return fits && kept == len(was.Fields)
}

func exact(t Type) Type {
	if t.Exact != nil {
		return *t.Exact
	}
	return t
}

func isAnyTable(t Type) bool { return t.Kind == Map && t.Of[0].Kind == Any && t.Of[1].Kind == Any }
