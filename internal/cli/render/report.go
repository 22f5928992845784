package render

import (
	"time"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/diag"
)

// Counts returns the end of a summary line that follows diagnostics, such as "; 1 risk; 2 warnings".
func Counts(found []diag.Diagnostic) (text string) {
	counts := map[diag.Level]int{}
	for _, d := range found {
		counts[d.Level]++
	}
	for _, level := range []diag.Level{diag.Risk, diag.Warning} {
		if n := counts[level]; n > 0 {
			text += "; " + tty.Count(n, string(level))
		}
	}
	return text
}

// LogTime formats a reading of the log clock.
func LogTime(ms int64) string {
	if ms == 0 {
		return "before the first call"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
