package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// repair uploads from the history what the pieces lack up to end, and records the gaps that remain.
func (c *Coordinator) repair(ctx context.Context, at *position, backups []Name, end uint64, pieces, corrupt []Piece) (failure error) {
	var start uint64
	c.locked(func() { start = at.start })
	for _, p := range corrupt {
		c.Host.BackupCorrupt(fmt.Errorf("%s is corrupt or unreadable", at.timeline.Location(p.String())))
	}
	for _, p := range at.unusable { // nothing may have read it this time
		if slices.Contains(pieces, p) && !slices.Contains(corrupt, p) {
			corrupt = append(corrupt, p)
		}
	}
	at.unusable = corrupt
	gaps := holes(cover(without(pieces, corrupt)), start, end)
	if len(gaps) > 0 || len(corrupt) > 0 {
		failure = c.heal(ctx, at.timeline, backups, gaps)
		chain, err := at.intactChain(ctx)
		if err != nil {
			return cmp.Or(failure, err)
		}
		gaps = holes(chain, start, end)
		failure = cmp.Or(failure, at.deleteReplaced(ctx, chain, start))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, gap := range gaps {
		if !slices.ContainsFunc(at.gaps, gap.overlaps) && gap.Last > at.start {
			c.Host.BackupGap(fmt.Sprintf("%s has lost the calls from index %d to %d, and this node could not replace them", at.timeline.Location(""), gap.After+1, gap.Last))
		}
	}
	for _, gap := range at.gaps {
		if gap.After >= end { // it has opened meanwhile
			gaps = append(gaps, gap)
		}
	}
	at.setGaps(gaps)
	return failure
}

func without(pieces, unwanted []Piece) []Piece {
	return slices.DeleteFunc(slices.Clone(pieces), func(p Piece) bool { return slices.Contains(unwanted, p) })
}

// intactChain reads the unusable pieces again, since an upload of the same entries has the same name. It also lists
// the timeline again, since a listing can miss pieces while another node merges them.
func (p *position) intactChain(ctx context.Context) ([]Piece, error) {
	var unusable []Piece
	for _, suspect := range p.unusable {
		if _, err := readPiece(ctx, p.timeline, suspect); isLost(err) {
			unusable = append(unusable, suspect)
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	p.unusable = unusable
	listed, err := listTimeline(ctx, p.timeline)
	return cover(without(listed.pieces, unusable)), err
}

// deleteReplaced deletes the unusable pieces that a chain replaces. The rest stay, because their names are the
// only trace of the lost calls.
func (p *position) deleteReplaced(ctx context.Context, chain []Piece, start uint64) error {
	for _, unusable := range p.unusable {
		if len(holes(chain, max(unusable.After, start), unusable.Last)) == 0 {
			if err := deleteFile(ctx, p.timeline, unusable.String()); err != nil {
				return err
			}
		}
	}
	return nil
}

// heal fills gaps as far as this node can. Where it lacks an entry, it continues at the next backup.
func (c *Coordinator) heal(ctx context.Context, timeline timelineStore, backups []Name, gaps []Range) error {
	known := position{backups: backups}
	for _, gap := range gaps {
		for after := gap.After; after != 0 && after < gap.Last; {
			reached := after
			err := c.fill(ctx, timeline, after, gap.Last, func(last uint64) { reached = last })
			if reached > after {
				c.Log.Info("filled a gap in the backup destination from the history", "from", after+1, "to", reached)
			}
			if _, lacks := errors.AsType[*lackError](err); err != nil && !lacks {
				return err
			}
			after = known.backupAfter(reached)
		}
	}
	return nil
}

// help fills the uploader's gaps from this node's history, as far as a backup precedes them.
func (c *Coordinator) help(ctx context.Context, gaps []Range) error {
	files, err := c.list(ctx, listSlowAfter)
	if err != nil {
		return err
	}
	timeline := openTimeline(c.Store, newestTimeline(files, c.Host.Cluster()))
	listed, err := listTimeline(ctx, timeline)
	if err != nil {
		return err
	}
	backups := backupsOf(files, timeline.Timeline, listed.begin, 0)
	if len(backups) == 0 || listed.truncated != nil {
		return nil
	}
	if timeline.Number > 1 { // it may be that of a copy of the cluster
		if _, why, err := c.examine(ctx, standingBy, files, timeline.Timeline, rival{}); why != "" || err != nil {
			return err
		}
	}
	var open []Range
	for _, gap := range gaps {
		open = append(open, holes(cover(listed.pieces), max(gap.After, backups[0].Index), gap.Last)...)
	}
	return c.heal(ctx, timeline, backups, open)
}
