package history

import (
	"context"
	"errors"
	"slices"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Check reports whether the state at index is confirmed by a snapshot: the replay that leads
// to it, continued to the next readable snapshot, has that snapshot's digest. If not, Doubts
// has the reason, except for the usual one that no later snapshot exists yet. The only error
// is that of ctx.
//
// In an archive, a digest that was uploaded with the log takes the snapshot's place.
//
// A snapshot that the node took while it may have diverged confirms nothing, so the replay
// continues to the one that repaired it.
func (p *Past) Check(ctx context.Context, index uint64) (verified bool, err error) {
	at := raft.Index(index)
	if at == 0 {
		return true, nil // nothing was replayed
	}
	if p.ended > 0 && at > p.ended {
		return false, nil
	}
	if recorded, digest := p.recordedDigest(at); recorded > 0 {
		verified, err = p.checkAgainst(ctx, at, min(at, recorded), recorded, digest)
		if recorded >= at || !verified {
			return verified, err
		}
	}
	verified, err = p.checkAgainstNext(ctx, at)
	if v, ok := p.divergenceAffecting(at); ok && !verified {
		p.Doubt(diag.UnverifiedHistory, "%v, so the state at index %d may be wrong; use another node's directory", v, at)
	}
	return verified, err
}

// divergenceAffecting returns a divergence that covers index, or begins at the next snapshot. The
// node may have started from that snapshot, and then it never compared the states that lead to it.
func (p *Past) divergenceAffecting(index raft.Index) (persist.Divergence, bool) {
	if v, ok := p.divergenceAt(index); ok {
		return v, true
	}
	next, _ := slices.BinarySearchFunc(p.files.Snapshots, index, byIndex)
	for _, v := range p.diverged {
		if next < len(p.files.Snapshots) && p.files.Snapshots[next].Index == v.From {
			return v, true
		}
	}
	return persist.Divergence{}, false
}

// divergenceAt returns the latest recorded divergence that covers index.
func (p *Past) divergenceAt(index raft.Index) (persist.Divergence, bool) {
	for _, v := range slices.Backward(p.diverged) {
		if v.Covers(index) {
			return v, true
		}
	}
	return persist.Divergence{}, false
}

// checkAgainstNext finds the snapshot that can confirm the state at the given index.
func (p *Past) checkAgainstNext(ctx context.Context, at raft.Index) (verified bool, err error) {
	for _, next := range p.files.Snapshots {
		if _, suspect := p.divergenceAt(next.Index); suspect || next.Index < at {
			continue
		}
		snapshot, err := p.restore(next)
		if errors.Is(err, space.ErrMemory) { // no other snapshot would fit either
			break
		}
		if err != nil {
			continue
		}
		if _, repair := p.divergenceAt(at - 1); repair && next.Index == at {
			return true, nil // the state is the majority's snapshot itself
		}
		return p.checkAgainst(ctx, at, min(at, next.Index-1), next.Index, snapshot.Digest())
	}
	return false, nil
}

// checkAgainst checks the state at an index. It replays from the last snapshot up to start, until next.
func (p *Past) checkAgainst(ctx context.Context, at, start, next raft.Index, want luafsm.Digest) (verified bool, err error) {
	m, err := p.Start(start)
	if err == nil {
		from := m.Index()
		p.Expect(uint64(next - from))
		if err = p.Play(ctx, m, next, nil); err == nil {
			return p.compare(from, m, want), nil
		}
	}
	switch {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case at == next && start < next && errors.As(err, new(*MissingError)):
		return true, nil // the state is the snapshot itself, and no log leads to it
	}
	p.Doubt(diag.UnverifiedHistory, "could not verify the state at index %d against the snapshot at index %d: %v", at, next, err)
	return false, nil
}

// compare reports whether m has the expected digest, and adds a warning to Doubts if not.
func (p *Past) compare(from raft.Index, m *luafsm.Machine, want luafsm.Digest) bool {
	got := m.Digest()
	if got != want {
		p.Inexact = true
		p.Doubt(diag.ReplayDiffers, "replay is not exact after index %d: at index %d the node's digest was %s, but the replay's is %s; either a different build ran the log, or the node's state was wrong",
			from, m.Index(), want, got)
	}
	return got == want
}

// Checked returns a callback for Play. The callback compares m with each snapshot that the
// replay reaches, until the first mismatch.
func (p *Past) Checked(m *luafsm.Machine) func(raft.Entry) error {
	from, exact := m.Index(), true
	return func(raft.Entry) error {
		i, found := slices.BinarySearchFunc(p.files.Snapshots, m.Index(), byIndex)
		if !found || !exact {
			return nil
		}
		if want, err := p.restore(p.files.Snapshots[i]); err == nil {
			exact = p.compare(from, m, want.Digest())
			from = m.Index()
		}
		return nil
	}
}
