package rehearsal

import (
	"context"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// An Interval is the part of the log that a rehearsal covers. One replay gives its description and the states at both
// of its ends.
type Interval struct {
	past     *Past
	from, to uint64

	described   *command.Description
	first, last *luafsm.Machine // nil until they are loaded, and once a rehearsal has taken them
	firstRoom   int64           // the luafsm.Options.Room of first
}

// Interval returns the part of the log after one index, up to another. It reads nothing yet.
func (p *Past) Interval(from, to uint64) *Interval { return &Interval{past: p, from: from, to: to} }

// Describe returns the objects and scripts at the end of the interval.
func (v *Interval) Describe(ctx context.Context) (command.Description, error) {
	if v.described != nil {
		return *v.described, nil
	}
	if err := v.load(ctx); err != nil {
		return command.Description{}, err
	}
	d, err := describe(ctx, v.last)
	if err == nil {
		v.described = &d
	}
	return d, err
}

// start returns the index after which the calls are compared. That is never within an entry.
func (v *Interval) start() uint64 { return min(uint64(v.past.entryEnd(v.from)), v.to) }

// load sets v.last. It also sets v.first if the replay passes that state, and the state is light.
func (v *Interval) load(ctx context.Context) (err error) {
	if v.last != nil {
		return nil
	}
	p, start, to := v.past, raft.Index(v.start()), raft.Index(v.to)
	v.last, err = p.ReplayTo(ctx, to, func(m *luafsm.Machine) (err error) {
		if m.Index() == start && p.isLight(m) {
			options := p.Options()
			v.firstRoom = options.Room
			v.first, err = m.Clone(options, space.Check)
		}
		return err
	})
	return err
}

// takeLast returns the state at the end of the interval, which the caller may change.
func (v *Interval) takeLast(ctx context.Context) (*luafsm.Machine, error) {
	err := v.load(ctx)
	m := v.last
	v.last = nil
	return m, err
}

// takeFirst is like takeLast, for the state at the start.
func (v *Interval) takeFirst(ctx context.Context) (*luafsm.Machine, error) {
	m := v.first
	v.first = nil
	if m == nil || v.past.Options().Room < v.firstRoom { // the other states have used up a part of its room
		return v.past.At(ctx, v.start())
	}
	if v.past.Packs {
		m.KeepPacked()
	}
	return m, nil
}
