package jsonvalue

import (
	"fmt"
	"slices"
)

// HasHole reports whether a decoded JSON value has an array that contains null.
func HasHole(v any) bool {
	switch v := v.(type) {
	case []any:
		return slices.ContainsFunc(v, func(element any) bool { return element == nil || HasHole(element) })
	case map[string]any:
		for _, value := range v {
			if HasHole(value) {
				return true
			}
		}
	}
	return false
}

// HoleWarning returns the warning about an argument, counted from 1, for which HasHole is true.
func HoleWarning(argument int) string {
	return fmt.Sprintf("argument %d has null in an array; a Lua table can't hold nil, so the array gets a gap or becomes shorter", argument)
}
