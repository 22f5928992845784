package render

import (
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/cli/tty"
)

// PrintJSON prints v as a line of JSON.
func PrintJSON(v any) error { return api.WriteJSON(tty.Stdout, v) }
