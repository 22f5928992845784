package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/server/piece"
)

// A Span is a range of indexes, each of which can be restored.
type Span struct {
	From     uint64    `json:"from"`
	To       uint64    `json:"to"`
	FromTime time.Time `json:"from_time"`
	ToTime   time.Time `json:"to_time"`
}

// Spans returns what can be restored, judging by the names and by the files that were found corrupt.
// A span begins with a backup, and continues as far as the log has no hole.
func (a *Archive) Spans() (spans []Span) {
	for _, b := range a.Backups {
		if len(spans) > 0 && b.Index <= spans[len(spans)-1].To {
			continue
		}
		s := Span{From: b.Index, To: b.Index, FromTime: b.Time.UTC(), ToTime: b.Time.UTC()}
		for _, p := range a.chain {
			if p.After > s.To || p.Last <= s.To {
				continue
			}
			s.To = p.Last
			if p.Clock > s.ToTime.UnixMilli() {
				s.ToTime = time.UnixMilli(p.Clock).UTC()
			}
		}
		spans = append(spans, s)
	}
	return spans
}

// CheckAll reads every piece, and the backup with which each span begins, so that Spans and Corrupt
// are exact. It returns the number of intact pieces.
func (a *Archive) CheckAll() (pieces int, err error) {
	var done, total uint64
	for _, p := range a.chain {
		total += uint64(p.Size)
	}
	err = a.frames(0, func(f piece.Frame, after uint64) error {
		done += uint64(len(f.Bytes))
		if a.Progress != nil {
			a.Progress(done, total)
		}
		_, err := a.decode(f, after)
		return err
	})
	if err != nil {
		return 0, err
	}
	for _, p := range a.pieces {
		if !a.rejected[p] {
			pieces++
		}
	}
	return pieces, a.CheckSpans()
}

// CheckSpans reads the backup with which each span begins, and leaves out those that are corrupt or gone.
func (a *Archive) CheckSpans() error {
	for i := 0; i < len(a.Backups); {
		b := a.Backups[i]
		var err error
		if slices.ContainsFunc(a.Spans(), func(s Span) bool { return s.From == b.Index }) {
			_, err = checkStored(a.ctx, a.root, b.File)
		}
		switch {
		case err == nil:
			i++
			continue
		case isDamage(err):
			a.Corrupt = append(a.Corrupt, err)
		case isRefused(err) && b.Period != "": // a lifecycle rule may have archived it
			a.Refused = append(a.Refused, err)
		case !errors.Is(err, fs.ErrNotExist): // otherwise it has expired since the listing
			return err
		}
		a.Backups = slices.Delete(a.Backups, i, i+1)
	}
	return nil
}

// CheckOrigin returns an error if the backup from which the state at an index is replayed may be that of a
// copy of the cluster. That is so if pieces disagree since the backup before it.
func (a *Archive) CheckOrigin(index uint64) error {
	var previous, base uint64
	for _, b := range a.Backups {
		if b.Index > base && b.Index <= index {
			previous, base = base, b.Index
		}
	}
	leadsToBase := func(p Piece) bool { return p.Last > previous && p.After < base }
	for _, p := range slices.Clone(a.chain) {
		if !leadsToBase(p) || len(a.overlaps[p]) == 0 {
			continue
		}
		if err := a.frames(p.Last-1, func(piece.Frame, uint64) error { return fs.SkipAll }); err != nil && err != fs.SkipAll {
			return err
		}
	}
	for _, err := range a.Corrupt {
		if d, ok := errors.AsType[*disagreement](err); ok && leadsToBase(d.pieces[0]) && leadsToBase(d.pieces[1]) {
			return fmt.Errorf("the backup at index %d may be that of a copy of the cluster: %w", base, piece.ErrDisagree)
		}
	}
	return nil
}

// A disagreement is the error for two pieces that hold different entries at one index.
type disagreement struct {
	directory string
	pieces    [2]Piece
}

func (d *disagreement) Error() string {
	return fmt.Sprintf("%s: %v: %s and %s", d.directory, piece.ErrDisagree, d.pieces[0], d.pieces[1])
}

func (d *disagreement) Unwrap() error { return piece.ErrDisagree }

// Later returns the location of a backup that has a lower index than the highest, although it is more recent
// than that one and than every call. There is one if the cluster's data was put back to an earlier copy, and
// no new timeline began. Otherwise Later returns "".
func (a *Archive) Later() (later, highest string) {
	if len(a.Backups) == 0 {
		return "", ""
	}
	last := a.Backups[len(a.Backups)-1]
	clock := a.ClockAt(a.end)
	recent := slices.DeleteFunc(slices.Clone(a.Backups), func(b Backup) bool { return b.Time.UnixMilli() <= clock })
	if file := laterThan(last, recent); file != "" {
		return a.root.Location(file), a.root.Location(last.File)
	}
	return "", ""
}
