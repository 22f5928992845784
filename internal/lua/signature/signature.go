// Package signature reads methods' parameter and result types from the comments above them,
// which use the annotations of LuaLS, the Lua language server:
//
//	--- Adds `by` (default 1) and returns the new value.
//	---@param by? number
//	---@return number value
//
// Of returns a method's signature. Types.Resolve looks up the named types that scripts
// declare with @class and @alias. Signatures caches the signatures of a description.
//
// A missing, malformed or unknown type is treated as any, and only Check reports it. Strict
// objects are the exception: the state machine enforces their annotations (see Strict), so
// a change to what the parser accepts, or to its errors, needs a new machine version.
package signature

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/syncsh/syncsh/internal/command"
)

// A Signature describes a method's parameters and results.
type Signature struct {
	Doc    string  // the comment without its annotations
	Params []Field // all parameters, annotated or not
	// Returns is empty if the method returns nothing or has no @return annotation.
	Returns []Field
}

// Field is a parameter, a result or a field of a table.
type Field struct {
	Name     string // "..." for varargs; may be empty for a result
	Type     Type
	Optional bool // may be nil; Type describes the non-nil values
	Doc      string
}

// Of parses a method's signature, which takes a few microseconds.
func Of(m command.Method) Signature {
	s := Signature{Doc: Text(m.Doc), Params: make([]Field, len(m.Params))}
	for i, name := range m.Params {
		s.Params[i] = Field{Name: name, Optional: name == "..."}
	}
	if len(s.Doc) == len(m.Doc) {
		return s // no annotations
	}
	for line := range strings.SplitSeq(m.Doc, "\n") {
		a := parse(line, 0)
		switch a.tag {
		case "param", "vararg":
			for _, f := range a.fields {
				if i := slices.Index(m.Params, f.Name); i >= 0 {
					s.Params[i] = f
				}
			}
		case "return":
			s.Returns = append(s.Returns, a.fields...)
		}
	}
	return s
}

// Text returns a doc comment without its annotations.
func Text(doc string) string {
	if !strings.Contains(doc, "@") {
		return doc
	}
	annotated := false
	lines := slices.DeleteFunc(strings.Split(doc, "\n"), func(line string) bool {
		line = strings.TrimSpace(line)
		// A line starting with | either continues an annotation or is a Markdown table row.
		annotated = len(line) > 1 && line[0] == '@' && isLetter(line[1]) || annotated && strings.HasPrefix(line, "|")
		return annotated
	})
	return strings.Trim(strings.Join(lines, "\n"), "\n")
}

// String formats the parameters and results, for example "(name: string, ttl?: number) ->
// token: integer?, holder: string?".
func (s Signature) String() string {
	text := "(" + joined(s.Params, Field.param) + ")"
	switch len(s.Returns) {
	case 0:
		return text
	case 1: // omit the name of a single result
		return text + " -> " + s.Returns[0].value()
	}
	return text + " -> " + joined(s.Returns, func(f Field) string {
		if f.Name == "" {
			return f.value()
		}
		return f.Name + ": " + f.value()
	})
}

// Short formats only the parameter names: "(name, ttl?)".
func (s Signature) Short() string {
	return "(" + joined(s.Params, Field.name) + ")"
}

func joined(list []Field, text func(Field) string) string {
	out := make([]string, len(list))
	for i, f := range list {
		out[i] = text(f)
	}
	return strings.Join(out, ", ")
}

func (f Field) name() string {
	if f.Optional && f.Name != "..." {
		return f.Name + "?"
	}
	return f.Name
}

func (f Field) param() string {
	if f.Type.Kind == Any {
		return f.name()
	}
	return fmt.Sprintf("%s: %s", f.name(), f.Type)
}

func (f Field) value() string {
	switch text := f.Type.String(); {
	case f.Name == "...":
		return "..." + text
	case !f.Optional || f.Type.Kind == Any:
		return text
	case f.Type.Kind == Union || f.Type.Kind == Function:
		return text + "|nil"
	default:
		return text + "?"
	}
}

// Signatures lazily parses and caches the signatures of a description's methods. It is safe
// for concurrent use.
type Signatures struct {
	Types   Types
	methods sync.Map // [2]string{object, method} -> Signature
}

// Read returns the Signatures for a description.
func Read(d *command.Description) *Signatures {
	return &Signatures{Types: ReadTypes(d.Scripts)}
}

// Of returns the signature of one of the description's methods.
func (s *Signatures) Of(object string, m command.Method) Signature {
	key := [2]string{object, m.Name}
	if known, ok := s.methods.Load(key); ok {
		return known.(Signature)
	}
	made := Of(m)
	s.methods.Store(key, made)
	return made
}
