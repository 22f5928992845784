// Package signature knows what the methods of objects take and return. It reads the
// annotations of LuaLS, the convention of Lua's editors, in the comments above them:
//
//	--- Adds `by` (default 1) and returns the new value.
//	---@param by? number
//	---@return number value
//
// Of gives the signature of a method. A type in it may be a name: Types.Resolve looks up
// what the scripts declare with @class and @alias. A frequent caller keeps the Signatures
// of a description, which are read once.
//
// What is missing, malformed or unknown is of type any, and only Check, for syncsh check,
// says so. Strict objects are the exception: the state machine enforces their annotations
// (see Strict), so a change to what the parser accepts, or to its errors, needs a new
// machine version.
package signature

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/syncsh/syncsh/internal/command"
)

// Signature is what a method takes and returns.
type Signature struct {
	Doc    string  // the comment without its annotations
	Params []Field // all that the method has, annotated or not
	// Returns is empty when the method returns nothing, or nobody wrote what.
	Returns []Field
}

// Field is a parameter, a result or a field of a table.
type Field struct {
	Name     string // "..." for all further parameters or results; a result may have none
	Type     Type
	Optional bool // it may be nil, and Type is what it is otherwise
	Doc      string
}

// Of reads the signature of a method. It takes some microseconds.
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

// Text is a comment without its annotations.
func Text(doc string) string {
	if !strings.Contains(doc, "@") {
		return doc
	}
	annotated := false
	lines := slices.DeleteFunc(strings.Split(doc, "\n"), func(line string) bool {
		line = strings.TrimSpace(line)
		// A line with | goes on with an annotation, or is of a table in the text.
		annotated = len(line) > 1 && line[0] == '@' && isLetter(line[1]) || annotated && strings.HasPrefix(line, "|")
		return annotated
	})
	return strings.Trim(strings.Join(lines, "\n"), "\n")
}

// String is how the method is called and what it returns:
// "(name: string, ttl?: number) -> token: integer?, holder: string?".
func (s Signature) String() string {
	text := "(" + joined(s.Params, Field.param) + ")"
	switch len(s.Returns) {
	case 0:
		return text
	case 1: // needs no name
		return text + " -> " + s.Returns[0].value()
	}
	return text + " -> " + joined(s.Returns, func(f Field) string {
		if f.Name == "" {
			return f.value()
		}
		return f.Name + ": " + f.value()
	})
}

// Short is String without types: "(name, ttl?)".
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

// value is the type of a field, nil included.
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

// Signatures are those of a description's methods, each read when it is first asked
// for. Many goroutines may use them.
type Signatures struct {
	Types   Types
	methods sync.Map // [2]string{object, method} -> Signature
}

// Read makes the signatures of a description.
func Read(d *command.Description) *Signatures {
	return &Signatures{Types: ReadTypes(d.Scripts)}
}

// Of is the signature of a method that the description has.
func (s *Signatures) Of(object string, m command.Method) Signature {
	key := [2]string{object, m.Name}
	if known, ok := s.methods.Load(key); ok {
		return known.(Signature)
	}
	made := Of(m)
	s.methods.Store(key, made)
	return made
}
