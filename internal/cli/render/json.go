package render

import (
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// PrintJSON prints v as a line of JSON.
func PrintJSON(v any) error { return jsonvalue.WriteLine(tty.Stdout, v) }
