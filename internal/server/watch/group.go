package watch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// A Group consumes many watches on one goroutine, such as those of one connection. A
// goroutine for each would use more memory than the watches themselves.
type Group struct {
	// NoKeepalives may be set before the first Add, if the consumer sends its own.
	NoKeepalives bool

	wake signal

	aliveAt time.Time // time of the last keepalive; guarded by the Hub's mutex

	mu      sync.Mutex      // acquired after the Hub's mutex
	members map[*Watch]bool // true if listed in ready; nil once Run has returned
	ready   []*Watch
}

// NewGroup returns an empty Group. The caller must call Run.
func NewGroup() *Group { return &Group{wake: newSignal(), members: map[*Watch]bool{}} }

// Add makes g the consumer of a watch that has started and loaded its initial value. Run
// calls deliver with what Watch.Next would return, except that only one of the idle watches
// gets each keepalive. It closes the watch after an error, or if deliver returns false. If
// Run returns first, it closes the watch without calling deliver.
func (g *Group) Add(w *Watch, deliver func([]*Update, error) bool) {
	w.hub.mu.Lock()
	w.group, w.deliver = g, deliver
	g.mu.Lock()
	running := g.members != nil
	if running {
		g.members[w] = false
	}
	g.mu.Unlock()
	w.notify()
	w.hub.mu.Unlock()
	if !running {
		w.Close()
	}
}

// watches returns the members.
func (g *Group) watches() []*Watch {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.AppendSeq(make([]*Watch, 0, len(g.members)), maps.Keys(g.members))
}

// list schedules a member for delivery. The caller holds the Hub's mutex.
//
// During a task of the distributor, g is woken only afterwards. It then takes all that the task
// has for it in one round, and so with one write.
func (g *Group) list(w *Watch) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if listed, member := g.members[w]; !member || listed {
		return
	}
	g.members[w], g.ready = true, append(g.ready, w)
	switch h := w.hub; {
	case len(g.ready) > 1: // the first has woken g, or will
	case h.inTask:
		h.waking = append(h.waking, g)
	default:
		g.wake.set()
	}
}

// Run delivers updates until ctx is done. The watches take turns, and flush is called after
// each round.
func (g *Group) Run(ctx context.Context, flush func()) {
	for {
		select {
		case <-g.wake:
		case <-ctx.Done():
			g.close()
			return
		}
		g.mu.Lock()
		ready := g.ready
		g.ready = nil
		for _, w := range ready {
			if _, member := g.members[w]; member {
				g.members[w] = false
			}
		}
		g.mu.Unlock()
		for _, w := range ready {
			g.serve(w)
		}
		flush()
	}
}

// serve gives w its turn.
func (g *Group) serve(w *Watch) {
	if w.deliver == nil { // it was listed again during its last turn
		return
	}
	updates, ok, err := w.take()
	if !ok {
		return
	}
	if w.deliver(updates, err) && err == nil {
		w.delivered()
		return
	}
	g.mu.Lock()
	delete(g.members, w)
	g.mu.Unlock()
	w.deliver = nil
	w.Close()
}

func (g *Group) close() {
	g.mu.Lock()
	members := g.members
	g.members, g.ready = nil, nil
	g.mu.Unlock()
	for w := range members {
		w.Close()
	}
}
