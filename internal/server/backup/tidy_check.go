package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/server/piece"
)

// This file notices what others do to a timeline: a copy of the cluster that adds pieces, a job that deletes
// some, or a store that stops listing them.

const (
	// checkEvery is how long a timeline may go unlisted. A busy one is tidied more often.
	checkEvery = time.Minute
	// listedLately is the age up to which a check relies on another task's listing of the destination.
	listedLately = pollMax + 5*time.Second
)

// inspections is what Tidy remembers about the pieces in its last listing.
type inspections struct {
	agreed    map[[2]Piece]bool // the overlapping pairs that were compared
	ownEnd    Piece             // a piece after the position's end that was compared with the host's log
	unusable  []Piece           // those that are corrupt or refused, and that nothing replaces
	undeleted Piece             // the last source of a merge that could not delete its sources
	prunedFor []Name            // the cluster's backups when the earlier timelines were last pruned
}

func (c *Coordinator) checkDue(now time.Time) bool {
	return c.role == uploading && c.hasPosition() && now.Sub(c.checkedAt) >= checkEvery
}

// check lists the destination of a quiet cluster, which would otherwise call its state restorable until its next backup.
// It ignores failures: BackUp reports a destination that is down.
func (c *Coordinator) check(ctx context.Context) {
	var at *position
	var known position // from before the listing, which must then have everything up to its end
	var isListed bool
	c.locked(func() {
		if now := c.Host.Now(); c.checkDue(now) && !c.tidyDue(now) {
			at = c.at
			known = *at
			c.checkedAt = now
			isListed = now.Sub(c.listedAt) < listedLately
		}
	})
	if at == nil {
		return
	}
	if !isListed {
		_, _ = c.list(ctx, listSlowAfter)
	}
	if c.Delay == 0 {
		return
	}
	listed, err := listTimeline(ctx, at.timeline)
	if err != nil {
		return
	}
	if fit, _ := c.inspect(ctx, at, listed); !fit {
		return
	}
	if len(listed.pieces) > 0 && listed.pieces[0].Last <= known.expired { // a slow upload has arrived after it expired
		c.locked(c.requestTidy)
	}
	for _, hole := range holes(cover(listed.pieces), known.start, known.end) {
		if !slices.ContainsFunc(known.gaps, func(gap Range) bool { return gap.contains(hole) }) {
			c.locked(c.requestTidy)
		}
	}
}

// inspect reports whether a listing shows a timeline that can be continued, and leaves one that can't.
func (c *Coordinator) inspect(ctx context.Context, at *position, listed contents) (fit bool, err error) {
	var end uint64
	c.locked(func() {
		end = at.end
		at.signedLast = max(at.signedLast, listed.signed)
		if listed.signed > at.signedAt {
			at.signedAt = 0
		}
	})
	var why string
	if listed.truncated != nil {
		why = listed.truncated.Error()
	} else if why, err = c.compareBeyond(ctx, at, cover(listed.pieces), end); why == "" && err == nil {
		why, err = at.compareOverlaps(ctx, listed.pieces)
	}
	if why != "" {
		c.leave(at, why)
	}
	return why == "" && err == nil, err
}

// compareBeyond says why a chain that continues after this node's end is not the cluster's, or returns "".
func (c *Coordinator) compareBeyond(ctx context.Context, at *position, chain []Piece, end uint64) (why string, err error) {
	if len(chain) == 0 {
		return "", nil
	}
	last := chain[len(chain)-1]
	switch {
	case last.Last <= end || last == at.ownEnd:
		return "", nil
	case last.Last > c.applied():
		return c.compareIndex(ctx, last.Last)
	}
	if _, why, err = c.compareEnd(ctx, at.timeline, last); isGone(err) {
		err = nil
	}
	if why == "" && err == nil {
		at.ownEnd = last
	}
	return why, err
}

// compareOverlaps says why a restore would refuse some sorted pieces, or returns "". Like an Archive, it compares each
// with the last one before it in the chain. The merge can't be relied on for that: it skips large pieces, and stops
// in a bucket that refuses deletions.
func (p *position) compareOverlaps(ctx context.Context, pieces []Piece) (why string, err error) {
	agreed := map[[2]Piece]bool{}
	var last Piece
	var lastRead *fetched // nil until it is needed
	for _, next := range pieces {
		if next.After < last.Last {
			pair := [2]Piece{last, next}
			if !p.agreed[pair] {
				if lastRead == nil {
					lastRead = &fetched{}
					lastRead.frames, lastRead.err = readPiece(ctx, p.timeline, last)
				}
				switch err := p.compare(ctx, *lastRead, next); {
				case errors.Is(err, piece.ErrDisagree):
					return fmt.Sprintf("%s (%s and %s differ)", otherPast, last, next), nil
				case err != nil && !isGone(err):
					return "", err
				}
			}
			agreed[pair] = true
		}
		if next.Last > last.Last {
			last = next
			lastRead = nil
		}
	}
	p.agreed = agreed
	return "", nil
}

func (p *position) compare(ctx context.Context, first fetched, second Piece) error {
	if first.err != nil {
		return first.err
	}
	frames, err := readPiece(ctx, p.timeline, second)
	if err != nil {
		return err
	}
	return piece.Agree(first.frames, frames)
}

// isGone reports whether a piece can't be compared, because it has been merged or needs a repair.
func isGone(err error) bool { return isLost(err) || errors.Is(err, fs.ErrNotExist) }
