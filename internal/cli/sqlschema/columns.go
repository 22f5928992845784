// Package sqlschema says which tables and columns a state has in SQL. Queries and copies in PostgreSQL share it.
package sqlschema

import (
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/codec"
)

// These columns mean the same whatever the rows hold. All others are fields.
const (
	KeyColumn    = "_key"
	ValueColumn  = "_value"  // the whole entry
	ObjectColumn = "_object" // the name of the object that holds it
)

// reserved has the names that no field's column can take.
var reserved = []string{KeyColumn, ValueColumn, ObjectColumn, "true", "false"}

// FieldColumns removes the fields that SQL can't name, or would confuse with another. They remain in ValueColumn.
func FieldColumns(fields []string) []string {
	uses := map[string]int{}
	for _, name := range slices.Concat(fields, reserved) {
		uses[Folded(name)]++
	}
	return slices.DeleteFunc(fields, func(name string) bool {
		isText := name != "" && utf8.ValidString(name) && !strings.Contains(name, "\x00")
		return !isText || uses[Folded(name)] > 1
	})
}

// FieldsOf iterates over the fields of an encoded entry. The name is nil for anything else that the entry is or holds.
func FieldsOf(entry []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		r := codec.NewReader(entry)
		if r.Peek() != codec.KindMap {
			yield(nil, entry)
			return
		}
		for range r.MapLen() {
			var name []byte
			if r.Peek() == codec.KindString {
				name = r.Bytes()
			} else {
				r.Raw()
			}
			if !yield(name, r.Raw()) {
				return
			}
		}
	}
}

// Folded returns a name as SQLite compares it. Only ASCII letters have a case.
func Folded(name string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, name)
}
