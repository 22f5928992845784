package node

import (
	"sync"
	"time"
)

// A goroutine that fails to read the scratch file can neither return nor panic: the state machine would turn that into
// a call's result, which the other replicas don't have. Nor may it exit a program that embeds the node. So it blocks
// forever, and the node stops without it. Whatever that goroutine refers to stays in memory.

// lostWait bounds each wait of such a stop, since other goroutines may depend on the one that is blocked.
const lostWait = 2 * time.Second

// A loss is the first failed read of the scratch file.
type loss struct {
	once     sync.Once
	happened chan struct{}
	err      error // valid once happened is closed
}

// Err returns the loss, or nil if there has been none.
func (l *loss) Err() error {
	select {
	case <-l.happened:
		return l.err
	default:
		return nil
	}
}

// loseState implements scratch.Options.Lost.
func (n *Node) loseState(err error) {
	n.loss.once.Do(func() {
		n.loss.err = err
		close(n.loss.happened)
		n.cancel()
	})
	n.group.Leave()
	select {}
}

// awaitUnlessLost waits for a channel to be closed, and reports whether it was. After a loss it gives up within lostWait.
func (n *Node) awaitUnlessLost(ended <-chan struct{}) bool {
	select {
	case <-ended:
		return true
	case <-n.loss.happened:
	}
	select {
	case <-ended:
		return true
	case <-time.After(lostWait):
		return false
	}
}

// A group is like a sync.WaitGroup, but a goroutine may leave it without ending. The zero value is an empty group.
type group struct {
	mu      sync.Mutex
	running int
	empty   chan struct{} // nil unless somebody waits
}

// Go runs work on a new goroutine of the group.
func (g *group) Go(work func()) {
	g.mu.Lock()
	g.running++
	g.mu.Unlock()
	go func() {
		defer g.Leave()
		work()
	}()
}

// Leave stops counting a goroutine of the group.
func (g *group) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	if g.running <= 0 && g.empty != nil {
		close(g.empty)
		g.empty = nil
	}
}

// Empty returns a channel that is closed once the group has no goroutine.
func (g *group) Empty() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running <= 0 {
		empty := make(chan struct{})
		close(empty)
		return empty
	}
	if g.empty == nil {
		g.empty = make(chan struct{})
	}
	return g.empty
}
