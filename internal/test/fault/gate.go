package fault

import "sync"

// A Gate blocks its callers while it is shut, and no context interrupts them. The zero value is open.
type Gate struct {
	mu     sync.Mutex
	opened chan struct{} // nil while the gate is open
}

// Shut shuts or opens the gate.
func (g *Gate) Shut(shut bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case shut && g.opened == nil:
		g.opened = make(chan struct{})
	case !shut && g.opened != nil:
		close(g.opened)
		g.opened = nil
	}
}

// Pass returns once the gate is open.
func (g *Gate) Pass() {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened != nil {
		<-opened
	}
}
