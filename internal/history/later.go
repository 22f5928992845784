package history

import (
	"context"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// LaterCalls counts the calls and chunks after an index, up to the end of this node's log, that changed
// any of the named objects or their timers.
func (p *Past) LaterCalls(ctx context.Context, objects []string, after uint64) (calls int, err error) {
	if raft.Index(after) >= p.last {
		return 0, nil
	}
	m, err := p.Start(raft.Index(after))
	if err != nil {
		return 0, err
	}
	named := map[string]bool{}
	for _, name := range objects {
		named[name] = true
	}
	tracer := luafsm.NewTracer(m)
	count := func(cmd []byte, effect *luafsm.Effect) error {
		c, _ := command.Decode(cmd) // an unreadable one has no kind
		if effect.Index <= after || (c.Kind != command.Call && c.Kind != command.Exec) {
			return nil
		}
		changed := slices.ContainsFunc(effect.Writes, func(path []lua.LValue) bool { return named[path[0].String()] })
		changed = changed || (len(effect.Cancelled) > 0 && named[c.Object])
		for id := effect.TimerBefore + 1; id <= effect.TimerAfter && !changed; id++ {
			timer, _ := tracer.Timer(id)
			changed = named[timer.Object]
		}
		if changed {
			calls++
		}
		return nil
	}
	err = p.Follow(uint64(m.Index())).Read(ctx, uint64(p.last), func(e raft.Entry) error { return tracer.Apply(e, count) })
	if err == nil && m.Index() < p.last {
		err = missing("the log does not have the entries from %d to %d", m.Index()+1, p.last)
	}
	return calls, err
}
