package luafsm

import (
	"sync"

	"github.com/syncsh/syncsh/luafsm/state"
)

// A sharedProgram is the one copy of a code's scripts that all its queries run. Loading has frozen whatever a
// method can reach, so they may run in parallel. Its tables belong to a store that nothing writes to any more.
type sharedProgram struct {
	once   sync.Once
	loaded *program
	err    error
	bytes  int // that the scripts allocated while they were loaded
}

// forQueries returns a program for one Querier. Only its stacks, its decoded functions and the
// store for its new tables are its own.
func (c *code) forQueries(lim *limits) (*program, error) {
	shared := &c.queried
	shared.once.Do(func() {
		own := *lim
		shared.loaded, shared.err = reload(state.NewStore(), &own, nil, c)
		if shared.err == nil {
			x := shared.loaded.x
			shared.bytes = x.given.bytes - x.bytes
		}
	})
	if shared.err != nil {
		return nil, shared.err
	}
	loader := shared.loaded.x
	p := *shared.loaded
	p.newExec(state.NewStore(), lim, nil)
	p.x.observer = loader.observer
	L := p.x.L
	*L.G, L.Env = *loader.L.G, loader.L.Env
	L.G.MainThread, L.G.CurrentThread = L, L
	return &p, nil
}
