package past

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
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
	lines = append(lines, describeSpans(p.archive, restorable(p.archive))...)
	for _, other := range p.destination.Archives { // such as the cluster from which this one was restored
		if other == p.archive {
			continue
		}
		for _, s := range restorable(other) {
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
func describeSpans(a *backup.Archive, spans []backup.Span) (lines []string) {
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
	return fmt.Sprintf("index %d to %d, %s to %s", s.From, s.To, s.FromTime.Format(time.RFC3339Nano), s.ToTime.Format(time.RFC3339Nano))
}

// restorable returns an archive's spans as the commands list them. Resolve accepts every time within one.
func restorable(a *backup.Archive) []backup.Span {
	spans := a.Spans()
	for i, s := range spans {
		spans[i] = withExactTimes(a, s)
	}
	return spans
}

// withExactTimes makes a span begin no earlier than the last call in its backup. The backup's name has only the second in
// which the backup was begun.
func withExactTimes(a *backup.Archive, s backup.Span) backup.Span {
	from := s.FromTime.UnixMilli()
	if clock, err := clockOfBackup(a, s.From); err == nil { // otherwise a restore reports the error
		from = max(from, clock)
	}
	s.FromTime = time.UnixMilli(from).UTC()
	s.ToTime = time.UnixMilli(max(from, s.ToTime.UnixMilli())).UTC()
	return s
}

// clockOfBackup returns the log clock in the backup at an index. It reads only the beginning of the file.
func clockOfBackup(a *backup.Archive, index uint64) (ms int64, err error) {
	r, err := a.OpenSnapshot(raft.SnapshotMeta{Index: raft.Index(index)})
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return luafsm.ClockOfDump(r)
}

// listedSpan returns the last of a destination's spans that includes a time.
func (p *History) listedSpan(ms int64) (backup.Span, bool) {
	if p.archive == nil {
		return backup.Span{}, false
	}
	for _, s := range slices.Backward(p.archive.Spans()) {
		if ms < s.FromTime.UnixMilli() {
			continue
		}
		if s = withExactTimes(p.archive, s); s.FromTime.UnixMilli() <= ms && ms <= s.ToTime.UnixMilli() {
			return s, true
		}
	}
	return backup.Span{}, false
}

// indexAt is like IndexAt, but also accepts the end of a span that a gap follows. The log alone can't show that no
// call in the gap precedes that time.
func (p *History) indexAt(ms int64) (uint64, error) {
	index, err := p.IndexAt(ms)
	if _, isMissing := errors.AsType[*history.MissingError](err); !isMissing {
		return index, err
	}
	if s, isListed := p.listedSpan(ms); isListed && ms >= p.archive.ClockAt(s.To) {
		return s.To, nil
	}
	return 0, err
}
