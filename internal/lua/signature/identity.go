package signature

import (
	"math"
	"strconv"

	"github.com/syncsh/syncsh/internal/stable"
)

// Identity returns a string that is equal only for linked types that are the same. Its length is charged
// to a deploy, so it is fixed by the machine version.
func Identity(t Type) string { return IdentityWithin(t, math.MaxInt) }

// IdentityWithin is like Identity, but may end anywhere after the given length.
func IdentityWithin(t Type, length int) string {
	var short [64]byte
	return string(appendIdentity(short[:0], t, length))
}

// appendIdentity appends what tells a type from all others. Unlike Type.String, it differs between
// the instances of a generic type.
func appendIdentity(b []byte, t Type, length int) []byte {
	if len(b) > length {
		return b
	}
	t = exact(t)
	b = strconv.AppendInt(b, int64(t.Kind), 10)
	b = append(appendQuoted(b, t.Text), '(')
	for _, part := range t.Of {
		b = appendIdentity(b, part, length)
	}
	for _, f := range t.Fields {
		if len(b) > length {
			break
		}
		b = strconv.AppendBool(appendQuoted(b, f.Name), f.Optional)
		b = appendIdentity(b, f.Type, length)
	}
	return append(b, ')')
}

func appendQuoted(b []byte, text string) []byte {
	if text == "" { // as for most types
		return append(b, `""`...)
	}
	return append(b, stable.Quote(text)...)
}
