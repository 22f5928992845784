package node

import "time"

// gatePauseMax bounds the pause between two calls of Config.MayBootstrap.
const gatePauseMax = 10 * time.Second

// A bootstrapGate repeats Config.MayBootstrap until it succeeds. It belongs to the loop.
type bootstrapGate struct {
	isOpen     bool
	err        error // of the last check
	isChecking bool
	checkAt    time.Time
	pause      time.Duration
}

// hasGate reports whether the node has a say in a bootstrap that depends on Config.MayBootstrap. Voters without
// a data directory are meant to start empty, and an observer may be the only node with the cluster's backups.
func (n *Node) hasGate() bool {
	return n.cfg.MayBootstrap != nil && (n.cfg.Observer || n.cfg.Data != "")
}

// veto returns why the node may not bootstrap yet, or "". It starts the next check if that is due.
func (l *loop) veto(g *bootstrapGate) string {
	if g.isOpen {
		return ""
	}
	if !g.isChecking && !time.Now().Before(g.checkAt) {
		g.isChecking = true
		l.group.Go(func() {
			err := l.cfg.MayBootstrap(l.ctx, l.advertise)
			l.inbox.do(func(*loop) { g.checked(err) })
		})
	}
	if g.err != nil {
		return g.err.Error()
	}
	return "waiting for the backup destination to respond"
}

func (g *bootstrapGate) checked(err error) {
	g.isOpen = err == nil
	g.err = err
	g.isChecking = false
	g.pause = min(max(2*g.pause, joinInterval), gatePauseMax)
	g.checkAt = time.Now().Add(g.pause)
}
