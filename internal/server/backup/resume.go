package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"github.com/syncsh/syncsh/raft"
)

// A node continues only a timeline that is its cluster's, and that it can see whole. Otherwise it reports nothing
// as restorable, and begins the next timeline with a fresh backup. Both pasts then stay, unmixed.

const (
	// timelinePauseMax bounds the pause between two new timelines, in a store that spoils each at once.
	timelinePauseMax = 5 * time.Minute
	// standFirmFor is how long a node stays on a timeline that it has begun, even if a copy of the cluster begins a
	// later one. Two running copies would otherwise leave each other's timelines for ever.
	standFirmFor = time.Hour
)

const (
	otherPast = "it holds calls that this cluster has lost, or those of a copy of the cluster"
	unproven  = "nothing shows that this cluster has begun it, and not a copy"
)

// A verdict says why a timeline can't be continued.
type verdict struct {
	timeline Timeline
	why      string
}

// leave gives up a position's timeline.
func (c *Coordinator) leave(at *position, why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left = verdict{at.timeline.Timeline, why}
	if c.holds(at) {
		c.forgetPosition()
		c.safe = 0
	}
}

// resume finds where the cluster's log ends in the destination, and begins shipping there. If the destination is
// ahead of this node, the node awaits it instead.
func (c *Coordinator) resume(ctx context.Context) error {
	var role role
	var began epoch
	c.locked(func() {
		role = c.role
		began = c.epochs.current
	})
	files, err := c.list(ctx, listSlowAfter)
	if err != nil {
		return err
	}
	at, why, err := c.examine(ctx, role, files, newestTimeline(files, c.Host.Cluster()), rival{})
	switch {
	case err != nil:
		return err
	case why != "" && role != uploading:
		c.await(began, math.MaxUint64, 0)
		return nil
	case why != "":
		c.locked(func() { c.safe = 0 })
		if at, err = c.avoid(ctx, files, at, why); err != nil {
			return err
		}
	}
	if highest := max(at.end, at.newest()); highest > c.applied() {
		c.await(began, highest, at.restorable())
		return nil
	}
	if at.begin == 0 {
		at.begin = c.Host.Now().UnixMilli()
		if role == uploading && c.Delay > 0 {
			if err := mark(ctx, at, contents{}); err != nil {
				return err
			}
		}
	}
	c.locked(func() {
		if !c.epochs.changedSince(began, ofRole) {
			c.epochs.advance(ofPosition)
			at.foundIn = c.epochs.current
			c.becomeShipping(at)
			c.requestTidy()
			c.requestPoll()
		}
	})
	return nil
}

// await postpones resume until the host has applied an index, unless its role has changed.
func (c *Coordinator) await(began epoch, index, safe uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.epochs.changedSince(began, ofRole) {
		c.becomeAwaiting(index)
		c.safe = safe
	}
}

// examine returns the position at the end of a timeline, and why the timeline can't be continued, or "". It gives no
// verdict on entries that the cluster has committed, but this node has yet to apply.
func (c *Coordinator) examine(ctx context.Context, role role, files []File, t Timeline, r rival) (at *position, why string, err error) {
	at = &position{timeline: openTimeline(c.Store, t), rival: r}
	listed, err := listTimeline(ctx, at.timeline)
	if err != nil {
		return nil, "", err
	}
	chain := cover(listed.pieces)
	at.begin = listed.begin
	at.signedLast = listed.signed
	at.continueAfter(chain, at.backupsIn(files))

	var left verdict
	var isBegunHere bool
	c.locked(func() {
		left = c.left
		isBegunHere = c.begun == t
	})
	needsProof := t.Number > 1 && !isBegunHere && (c.Delay > 0 || len(chain) > 0) // backups alone can't mix two pasts
	switch highest := max(at.end, at.newest()); {
	case left.timeline == t:
		return at, left.why, nil
	case listed.truncated != nil:
		return at, listed.truncated.Error(), nil
	case t.Number > 1 && at.begin == 0:
		return at, unproven, nil
	case highest > c.applied() && role != uploading:
		return at, "", nil
	case highest > c.applied():
		if why, err = c.compareIndex(ctx, highest); why != "" || err != nil || highest > c.applied() {
			return at, why, err
		}
	}
	if len(chain) > 0 {
		var isOwn bool
		isOwn, why, err = c.compareEnd(ctx, at.timeline, chain[len(chain)-1])
		if c.staysRefused(err) {
			return at, err.Error(), nil
		} else if isOwn || why != "" || err != nil {
			return at, why, err
		}
	}
	if needsProof {
		why, err = c.compareBackup(ctx, at, files)
	}
	return at, why, err
}

// staysRefused reports whether the store won't hand out a file that resume needs. A brief refusal counts as an outage.
func (c *Coordinator) staysRefused(err error) (stays bool) {
	if !isRefused(err) {
		return false
	}
	c.locked(func() { stays = errors.Is(err, ErrArchived) || c.refusals.note(c.Host.Now()) })
	return stays
}

// continueAfter puts the position after a timeline's pieces. A timeline without any continues from its newest backup.
func (p *position) continueAfter(chain []Piece, backups []Name) {
	p.backups = backups
	if len(chain) > 0 {
		p.start = chain[0].After
		if len(backups) > 0 {
			p.start = min(p.start, p.newest())
		}
		p.end = chain[len(chain)-1].Last
		p.setGaps(holes(chain, p.start, p.end))
	}
	p.setBackups(backups)
}

// avoid returns a position to use in place of unfit, which is on the cluster's last timeline.
func (c *Coordinator) avoid(ctx context.Context, files []File, unfit *position, why string) (*position, error) {
	now := c.Host.Now()
	var begun Timeline
	var last pause
	c.locked(func() {
		begun = c.begun
		last = c.timelinePause
	})
	problem := fmt.Sprintf("%s can't be continued: %s", unfit.timeline.Location(""), why)
	if begun.Number != 0 && begun.Number < unfit.timeline.Number && now.Sub(last.began) < standFirmFor {
		at, err := c.standFirm(ctx, files, begun, unfit)
		if at != nil {
			c.Host.BackupGap(fmt.Sprintf("%s; a copy of the cluster uses this destination, and this cluster stays with %s", problem, at.timeline.Location("")))
		}
		if at != nil || err != nil {
			return at, err
		}
	}
	if !last.isOver(now) {
		return nil, fmt.Errorf("%s; the next log begins after a pause", problem)
	}
	at := c.nextTimeline(unfit)
	if err := mark(ctx, at, contents{}); err != nil {
		return nil, err
	}
	c.locked(func() {
		c.begun = at.timeline.Timeline
		c.timelinePause.begin(now, timelinePauseMax)
	})
	c.Host.BackupGap(problem + "; it is kept, and a new log begins beside it")
	return at, nil
}

// standFirm returns the position on a timeline that this node has begun, or nil if that can't be continued either.
func (c *Coordinator) standFirm(ctx context.Context, files []File, own Timeline, last *position) (*position, error) {
	next, err := listTimeline(ctx, openTimeline(c.Store, Timeline{own.Cluster, own.Number + 1}))
	if err != nil || next.begin == 0 || last.begin == 0 {
		return nil, err
	}
	at, why, err := c.examine(ctx, uploading, files, own, rival{number: last.timeline.Number, first: next.begin, last: last.begin})
	if why != "" || err != nil {
		return nil, err
	}
	return at, nil
}

// nextTimeline returns the timeline after that of p. Backups belong to a timeline by the second in their name, so it
// begins after all of p's, whatever the clocks say.
func (c *Coordinator) nextTimeline(p *position) *position {
	begin := max(c.Host.Now().UnixMilli(), p.begin+1000)
	for _, n := range p.backups {
		begin = max(begin, n.Time.Add(time.Second).UnixMilli())
	}
	return &position{timeline: openTimeline(c.Store, Timeline{p.timeline.Cluster, p.timeline.Number + 1}), begin: begin}
}

func mark(ctx context.Context, at *position, listed contents) error {
	ctx, cancel := within(ctx, 0)
	defer cancel()
	return at.timeline.mark(ctx, listed, at.begin)
}

// compareIndex says why a timeline that reaches an index is not this cluster's past, or returns "".
func (c *Coordinator) compareIndex(ctx context.Context, highest uint64) (why string, err error) {
	ctx, cancel := within(ctx, 0)
	defer cancel()
	index, err := c.Host.CurrentIndex(ctx)
	if err != nil {
		return "", fmt.Errorf("compare the destination with the cluster's index: %w", err)
	}
	if highest > index {
		return fmt.Sprintf("%s (it ends at index %d, and the cluster is at %d)", otherPast, highest, index), nil
	}
	return "", nil
}

// compareEnd compares the end of a piece with what this node has applied. If the node has forgotten that, or the piece
// is corrupt, isOwn is false, but why is "".
func (c *Coordinator) compareEnd(ctx context.Context, timeline timelineStore, p Piece) (isOwn bool, why string, err error) {
	frames, err := readPiece(ctx, timeline, p)
	if isDamage(err) { // Tidy replaces it
		return false, "", nil
	} else if err != nil {
		return false, "", err
	}
	last := frames[len(frames)-1]
	entries, err := last.Entries(p.Last - 1)
	if err != nil {
		return false, "", fmt.Errorf("read %s: %w", timeline.Location(p.String()), err)
	}
	if own, found := c.entryAt(p.Last); found {
		theirs := entries[0]
		isOwn = own.Index == theirs.Index && own.Term == theirs.Term && bytes.Equal(own.Data, theirs.Data)
	} else if digest, err := c.Host.DigestAt(ctx, p.Last); digest == nil || last.Digest == [16]byte{} {
		return false, "", err
	} else {
		isOwn = *digest == last.Digest
	}
	if !isOwn {
		why = fmt.Sprintf("%s (the entries at index %d differ)", otherPast, p.Last)
	}
	return isOwn, why, nil
}

// compareBackup returns "" if a timeline's newest backup holds a state that this node has had, and otherwise unproven.
func (c *Coordinator) compareBackup(ctx context.Context, at *position, files []File) (why string, err error) {
	if len(at.backups) == 0 {
		return unproven, nil
	}
	own, err := c.Host.DigestAt(ctx, at.newest())
	if own == nil {
		return unproven, err
	}
	newest := fileOf(files, at.backups[len(at.backups)-1])
	ctx, cancel := within(ctx, newest.Size)
	defer cancel()
	digest, err := checkStored(ctx, c.Store, newest.Name)
	if isDamage(err) || c.staysRefused(err) || (err == nil && digest != *own) {
		return unproven, nil
	}
	return "", err
}

// entryAt returns the applied entry that covers an index, if this node still has it.
func (c *Coordinator) entryAt(index uint64) (own raft.Entry, found bool) {
	if entries, _, _ := c.Host.Recent().Entries(index-1, math.MaxUint64, 1); len(entries) > 0 {
		return entries[0], true
	}
	// A disk that can't be read has no continuation either, so a gap will separate the two pasts.
	_ = c.committedAfter(index-1, func(e raft.Entry) error {
		own = e
		found = uint64(e.First()) <= index
		return fs.SkipAll
	})
	return own, found
}
