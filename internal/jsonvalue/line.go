package jsonvalue

import (
	"encoding/json"
	"io"
)

// WriteLine writes a Go value as JSON on one line.
func WriteLine(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
