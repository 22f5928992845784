package render

import (
	"fmt"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// MigrationProgress describes how far a migration has come.
func MigrationProgress(m client.Migration) string {
	verb, at := "migrating", ""
	if m.Error != "" {
		verb = "halted"
	}
	if text := CursorText(m); text != "" {
		at = fmt.Sprintf(", cursor %.80s", text)
	}
	return fmt.Sprintf("%s: %s after %s%s", m.Object, verb, tty.Count(int(m.Steps), "step"), at)
}

// CursorText returns a migration's cursor as JSON, or "" if it has none that JSON can express.
func CursorText(m client.Migration) string {
	text, err := jsonvalue.Append(nil, m.Cursor)
	if err != nil || len(m.Cursor) == 0 {
		return ""
	}
	return string(text)
}
