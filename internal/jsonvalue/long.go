package jsonvalue

import (
	"encoding/json"
	"math"
	"strings"
)

// A Long holds the digits of an integer of at least 2^53, which a Lua number may not represent exactly.
type Long string

// ParseLong is like ParseDocument, but returns such integers as Long, so that the caller can keep some of
// them as strings. The caller must pass the value to ResolveLong afterwards. The keys of a $map are never Long.
// Any string of the value keeps a copy of the whole text in memory.
func ParseLong(text []byte) (Document, error) {
	return parser{keepsLong: true, shares: true}.parse(text)
}

// isLong reports whether n, whose nearest float is f, is a Long.
func isLong(n json.Number, f float64) bool {
	return math.Abs(f) >= 1<<53 && !strings.ContainsAny(n.String(), ".eE")
}

// ResolveLong replaces each Long in v by its number, in place. Like Parse, it rejects one that would be rounded.
func ResolveLong(v any) (resolved any, err error) {
	switch v := v.(type) {
	case Long:
		return parser{}.plain(json.Number(v))
	case []any:
		for i := range v {
			if v[i], err = ResolveLong(v[i]); err != nil {
				return nil, err
			}
		}
	case map[string]any:
		return v, resolveValues(v)
	case map[any]any:
		return v, resolveValues(v)
	}
	return v, nil
}

func resolveValues[K comparable](m map[K]any) error {
	for k, v := range m {
		resolved, err := ResolveLong(v)
		if err != nil {
			return err
		}
		if _, isLong := v.(Long); isLong {
			m[k] = resolved
		}
	}
	return nil
}
