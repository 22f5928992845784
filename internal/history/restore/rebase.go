package restore

import (
	"cmp"
	"io"
	"math"
	"time"

	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// rebase turns the state of a lost cluster into the first state of a new one.
type rebase struct {
	Options
	result Result
}

func (r *rebase) persistOptions() persist.Options {
	return persist.Options{Sync: true, Rewrite: r.rewrite, FS: r.FS}
}

// rewrite implements persist.Options.Rewrite.
func (r *rebase) rewrite(snapshot io.Reader, entries []raft.Entry) (raft.Index, func(io.Writer) error, error) {
	o := space.PackedOptions()
	m := luafsm.New(o)
	if snapshot != nil {
		var err error
		if m, err = luafsm.Restore(space.Reader(snapshot), o); err != nil {
			return 0, nil, err
		}
	}
	for _, e := range entries {
		m.Apply(e, &luafsm.Results{Each: func(int, []byte) {}})
		if err := cmp.Or(m.Err(), space.Check()); err != nil {
			return 0, nil, err
		}
	}
	if r.ForgetUsers {
		m.ForgetUsers()
	} else if r.Users != nil {
		m.ReplaceUsers(r.Users)
	}
	r.result.Digest, r.result.Index = m.Digest().String(), m.Index()
	skip := backup.IndexesToSkip(time.UnixMilli(m.Clock()), time.Now())
	if r.IndexMin > uint64(m.Index()) {
		skip = max(skip, r.IndexMin-uint64(m.Index()))
	}
	if r.AfterIndex > uint64(m.Index()) {
		skip += min(r.AfterIndex-uint64(m.Index()), math.MaxUint64-skip) // saturate, so that Rebase rejects it
	}
	if err := m.Rebase(skip); err != nil {
		return 0, nil, err
	}
	r.checkClock(m, time.Now())
	if r.HoldOverdue {
		r.result.Held = m.HoldOverdue(time.Now().UnixMilli())
	}
	r.result.NextIndex = m.Index() + 1
	return m.Index(), m.Publish().Dump, nil
}
