package undo

import (
	"slices"

	"github.com/syncsh/syncsh/internal/builtin"
)

// builtIn returns what is known about an object, which is the zero value unless it is built in. It is quick
// enough to call for every write.
func (r *Replay) builtIn(object string) builtin.Object {
	outline := r.actual.Outline()
	prototype := outline.Prototype(object)
	row, known := r.builtIns[prototype]
	if !known {
		methods, _ := outline.Methods(object)
		row = builtin.Recognize(prototype, func(name string) bool {
			_, ok := methods[name]
			return ok
		})
		r.builtIns[prototype] = row
	}
	return row
}

// IsBuiltIn reports whether an object is built in, and so can only be kept whole.
func (r *Replay) IsBuiltIn(object string) bool { return r.builtIn(object).Name != "" }

// Reversal says which methods take back a change to an object. It returns "" unless the object is built in and
// the repair must not change it.
func (r *Replay) Reversal(object string) string {
	if r.amends(object) {
		return ""
	}
	return r.builtIn(object).Reversal
}

// HasMethod reports whether an object's present script has a method.
func (r *Replay) HasMethod(object, method string) bool {
	methods, _ := r.actual.Outline().Methods(object)
	_, has := methods[method]
	return has
}

// isSetter reports whether a step calls a built-in method that does what it is told, whatever it finds. A
// replay always runs those again. The exception is a pop that found nothing: see followAmbiguous.
func (r *Replay) isSetter(s *step) bool {
	return slices.Contains(r.builtIn(s.Object).Setters, s.Method)
}

func (r *Replay) isPop(s *step) bool { return s.Method == "pop" && r.IsBuiltIn(s.Object) }
