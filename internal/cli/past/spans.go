package past

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/persist"
)

// An inexactError says that a replay did not match the cluster's digest.
type inexactError struct{ text string }

func (e *inexactError) Error() string { return e.text }

// isBroken reports whether an error is about what a destination holds, rather than about reaching it.
func isBroken(err error) bool {
	_, missing := errors.AsType[*history.MissingError](err)
	_, inexact := errors.AsType[*inexactError](err)
	return missing || inexact || errors.Is(err, persist.ErrDamage) || errors.Is(err, piece.ErrDisagree)
}

// Explain adds what a destination can restore to an error about a state that it can't.
func (p *History) Explain(err error) error {
	_, inexact := errors.AsType[*inexactError](err)
	_, usage := errors.AsType[*clierr.UsageError](err)
	switch {
	case p.archive == nil || err == nil || inexact || isInterruption(err):
		return Error(err)
	case !isBroken(err) && !usage:
		return clierr.Usagef("%v", err) // as for any file that can't be read
	}
	if errors.Is(err, persist.ErrDamage) {
		_ = p.archive.CheckSpans() // if it fails, the spans are those that the names show
	}
	lines := []string{strings.ReplaceAll(err.Error(), "\n", "; ")}
	lines = append(lines, describeSpans(p.archive)...)
	for _, other := range p.destination.Archives { // such as the cluster from which this one was restored
		if other == p.archive {
			continue
		}
		for _, s := range other.Spans() {
			lines = append(lines, fmt.Sprintf("%s has %s", other.Location(), describeSpan(s)))
		}
	}
	text := strings.Join(append(lines, "choose a point with --at"), "; ")
	if usage {
		return clierr.Usagef("%s", text)
	}
	return errors.New("that state can't be restored: " + text)
}

// describeSpans returns a line for each span that can be restored, and for each gap after one.
func describeSpans(a *backup.Archive) (lines []string) {
	spans := a.Spans()
	for i, s := range spans {
		lines = append(lines, "restorable: "+describeSpan(s))
		switch {
		case i+1 < len(spans) && s.To+1 < spans[i+1].From:
			lines = append(lines, fmt.Sprintf("gap: index %d to %d", s.To+1, spans[i+1].From-1))
		case i+1 == len(spans) && s.To < a.End():
			lines = append(lines, fmt.Sprintf("gap: index %d to %d, the newest calls", s.To+1, a.End()))
		}
	}
	return lines
}

func describeSpan(s backup.Span) string {
	return fmt.Sprintf("index %d to %d, %s to %s", s.From, s.To, s.FromTime.Format(time.RFC3339), s.ToTime.Format(time.RFC3339))
}
