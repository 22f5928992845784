// Package signature reads methods' parameter and result types from the comments above them,
// which use the annotations of LuaLS, the Lua language server:
//
//	--- Adds `by` (default 1) and returns the new value.
//	---@param by? number
//	---@return number value
//
// Of returns a method's signature as it is written. Read also resolves the names that scripts
// declare with @class and @alias: in the method's script and its modules first.
//
// A missing, malformed or unknown type is treated as any, and only Check reports it. Strict
// objects are the exception: the state machine enforces their annotations (see Strict), so
// a change to what it accepts, or to its errors or its work, needs a new machine version.
// Machine4 and package machine3 keep the rules of earlier ones.
//
// A script passes through comments.go, parse.go and script.go; link.go resolves names.
package signature

import (
	"fmt"
	"slices"
	"strings"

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
	Key      any // a float64 or bool if that, and not Name, is the field's key; only in Type.Exact
}

// Of parses a method's signature, which takes a few microseconds. It does not resolve the
// names of types; see Signatures.Of.
func Of(m command.Method) Signature {
	annotations, text := parseDoc(m.Doc)
	return signatureOf(m, text, typedBy(annotations))
}

// typed holds the types that the annotations above a function declare.
type typed struct {
	params, returns []Field
	first           string // the text of the first @param or @return
}

func typedBy(annotations []annotation) (t typed) {
	for _, a := range annotations {
		switch a.tag {
		case "param", "vararg":
			t.params = append(t.params, a.fields...)
		case "return":
			t.returns = append(t.returns, a.fields...)
		default:
			continue
		}
		if t.first == "" {
			t.first = a.text
		}
	}
	return t
}

func signatureOf(m command.Method, text string, t typed) Signature {
	s := Signature{Doc: text, Params: make([]Field, len(m.Params)), Returns: t.returns}
	for i, name := range m.Params {
		s.Params[i] = Field{Name: name, Optional: name == "..."}
	}
	for _, f := range t.params {
		if i := slices.Index(m.Params, f.Name); i >= 0 {
			s.Params[i] = f
		}
	}
	return s
}

// Text returns a doc comment without its annotations.
func Text(doc string) string {
	_, text := parseDoc(doc)
	return text
}

// parseDoc separates a doc comment, without its dashes, into annotations and text.
func parseDoc(doc string) (annotations []annotation, text string) {
	if !strings.Contains(doc, "@") {
		return nil, doc
	}
	var lines []comment
	for i, line := range strings.Split(doc, "\n") {
		lines = append(lines, comment{line: i + 1, text: line})
	}
	annotations, read := parseRun(lines)
	describesField := inSchemaClass(annotations)
	var prose []string
	for i, c := range lines {
		if !read[i] && !describesField(c.line) {
			prose = append(prose, c.text)
		}
	}
	return annotations, strings.Trim(strings.Join(prose, "\n"), "\n")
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

func joined[T any](list []T, text func(T) string) string {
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
	text := f.Type.String()
	switch {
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
