package node

import (
	"slices"
	"sync"

	"github.com/syncsh/syncsh/luafsm"
)

// pins are the versions of the state that are kept between requests. Each keeps in memory
// whatever is overwritten meanwhile, so the node evicts them when that exceeds its budget.
type pins struct {
	mu   sync.Mutex
	open []*pin
}

// A pin keeps a version until it is closed or evicted. Any goroutine may use it.
type pin struct {
	of      *pins
	version *luafsm.Version // nil once it is released; guarded by of.mu
}

// pin retains v, which the caller holds.
func (ps *pins) pin(v *luafsm.Version) *pin {
	v.Retain()
	p := &pin{ps, v}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.open = append(ps.open, p)
	return p
}

// use returns the version, retained for the caller, or nil if the pin was evicted or closed.
func (p *pin) use() *luafsm.Version {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	if p.version != nil {
		p.version.Retain()
	}
	return p.version
}

// close releases the version. It may be called more than once.
func (p *pin) close() {
	ps := p.of
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p.version != nil {
		p.version.Release()
		p.version = nil
		i := slices.Index(ps.open, p)
		ps.open = slices.Delete(ps.open, i, i+1)
	}
}
