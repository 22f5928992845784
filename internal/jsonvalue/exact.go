package jsonvalue

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/codec"
)

var (
	errNull  = errors.New("a Lua table can't hold null (None): leave the entry out, or use false")
	errBytes = errors.New("bytes that are valid UTF-8 would come back as a string: send a string, or encode binary data as base64")
	errEmpty = errors.New("an empty Map would come back as an object: send {}, or declare the parameter as table<integer, T>")
)

// CheckExact checks that v, a value from Parse, survives a round trip through a Lua table
// and AppendExact unchanged. If it does not, the error suggests a fix.
func CheckExact(v any, as Shape) error {
	switch v := v.(type) {
	case []byte:
		if utf8.Valid(v) {
			return errBytes
		}
	case []any:
		each := under(as, nil)
		for i, element := range v {
			if err := checkEntry(element, each); err != nil {
				return fmt.Errorf("[%d]: %w", i, err)
			}
		}
	case map[string]any:
		return checkEntries(v, as)
	case map[any]any:
		if len(v) == 0 && formOf(as) != KeyedForm {
			return errEmpty
		}
		return checkEntries(v, as)
	}
	return nil
}

// DependsOnShape reports whether a Shape could change how the next value of r is written.
// If it returns false, r has advanced past the value.
func DependsOnShape(r *codec.Reader, exact bool) bool {
	n, kind := 0, r.Peek()
	switch ahead := *r; {
	case kind == codec.KindArray && exact, kind == codec.KindMap && exact && isSequence(&ahead):
		return true
	case kind == codec.KindArray:
		n = r.Len()
	case kind == codec.KindMap:
		n = 2 * r.MapLen()
	default:
		r.Raw()
		return false
	}
	for range n {
		if DependsOnShape(r, exact) {
			return true
		}
	}
	return n == 0
}

func checkEntries[K comparable](entries map[K]any, as Shape) error {
	for key, v := range entries {
		if err := checkEntry(v, under(as, key)); err != nil {
			return fmt.Errorf("[%#v]: %w", key, err)
		}
	}
	return nil
}

func checkEntry(v any, as Shape) error {
	if v == nil {
		return errNull
	}
	return CheckExact(v, as)
}
