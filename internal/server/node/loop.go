package node

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// loop is the one goroutine that feeds the replica, and what it alone may touch. Others hold
// only the Node, and get to the loop through inbox.do.
type loop struct {
	*Node
	replica *replica.Driver // nil until there is a cluster
	peers   map[raft.ID]*peer
	direct  bool // it writes to peers itself around its fsync
	ticks   uint64
	failed  error         // why the applier has stopped
	leaving chan struct{} // closed when another member leads, while this one stops

	waits    string // why there is no cluster yet
	isReady  bool
	seen     seen
	statuses statusAnswers
	progress progress
	behindAt uint64 // ticks when the log last said how far behind this node is
	ledAt    uint64 // ticks when this node last heard a leader, had its entries, and was in service

	refusals int                // see joinRefused
	refusers map[raft.ID]uint64 // members that don't want this node, and the reason
	removed  bool               // the others say so
	// Most others say that another run of this node answers: since when without a pause,
	// and last.
	duplicateSince, duplicateHeard time.Time

	files      fileWatch
	pace       pace
	distrusted bool   // the log may lack what was acknowledged
	isFull     bool   // the disk, as was told last
	offered    uint64 // ticks at the last offer of the lead for want of space
}

func newLoop(n *Node) *loop {
	return &loop{Node: n, peers: map[raft.ID]*peer{}, refusers: map[raft.ID]uint64{}, direct: n.durability() == replica.Fsync}
}

// drive repeats: drain all that waits, let the core decide, send, write with one
// fdatasync, send what depended on it. While it writes, the next batch gathers in
// the inbox: that is the group commit.
func (l *loop) drive() error {
	ticker := time.NewTicker(TickInterval)
	defer ticker.Stop()
	var in inputs
	for {
		tick := false
		select {
		case <-l.inbox.wake:
		case <-ticker.C:
			tick = true
		case <-l.ctx.Done():
			return nil
		}
		if l.direct && l.inbox.hasSmallBatch() {
			// The first request has put the loop ahead of the goroutines that are ready with
			// further ones. Let those share its fsync; on an idle node there are none.
			runtime.Gosched()
		}
		in = l.inbox.take(in)
		l.statuses = statusAnswers{}
		if err := l.feed(&in, tick); err != nil {
			return err
		}
		if err := l.carryOut(); err != nil {
			return err
		}
		l.backlogged.Store(l.replica.Backlogged())
	}
}

// feed passes the drained inputs to the replica.
func (l *loop) feed(in *inputs, tick bool) error {
	r := l.replica
	r.SetClocks(l.cfg.Now().UnixMilli(), uint64((monotonic() - l.startedAt).Milliseconds())) // after in was taken
	for i := range in.peers {
		p := &in.peers[i]
		if m := p.msg.JoinRefused; m != nil {
			if err := l.joinRefused(m); err != nil {
				return err
			}
			continue
		}
		var back replica.Replier
		if p.msg.Forward != nil {
			back = l.peer(p.msg.From)
			if !p.at.IsZero() {
				back = (&timed{node: l.Node, to: back, came: p.at}).take(l)
			}
			if code, text := l.denied(p.msg.Forward); code != command.CodeOK {
				back.Reply(p.msg.Forward.ID, command.AppendError(nil, 0, code, text, "", nil))
				continue
			}
		}
		if err := r.Step(p.msg, back); errors.Is(err, raft.ErrBadMessage) {
			l.alarm(string(raft.AlarmMessage), fmt.Sprintf("from %s: %s", l.nameOf(p.msg.From), strings.TrimPrefix(err.Error(), raft.ErrBadMessage.Error()+": ")))
		} else if err != nil {
			l.log.Warn("message refused", "peer", l.nameOf(p.msg.From), "err", err)
		}
	}
	for _, do := range in.calls { // a connection that broke: behind what it has brought
		do(l)
	}
	if l.failed != nil {
		return l.failed
	}
	for i := range in.requests {
		l.submit(&in.requests[i])
	}
	if tick {
		if err := r.Tick(); err != nil {
			return err
		}
		l.clock.Store(r.Clock())
		return l.everyTick()
	}
	return nil
}

// submit takes a client's request: most are the replica's.
func (l *loop) submit(q *request) {
	switch q.req.Op {
	case wire.OpStatus:
		l.answerStatus(q.from, q.req)
		return
	case wire.OpBackup:
		l.backup(q.from, q.req)
		return
	case wire.OpWatch:
		l.watches.subscribe(l, q.from, q.req)
		return
	case wire.OpQuery:
		if !l.readers.admit(q) {
			return
		}
		// Until the node is ready, a stale read waits for the log that is being replayed.
		if q.req.Mode == wire.Stale && l.isReady && !l.replica.Consistency().Diverged {
			l.readStale(replica.Query{Ticket: l.replica.Ticket(q.from, q.req), Payload: q.req.Payload})
			return
		}
	}
	if w, ok := q.from.(*timed); ok {
		w.take(l)
	}
	l.replica.Submit(q.from, q.req)
}

// carryOut does what the replica asks for, until it asks for nothing more.
func (l *loop) carryOut() error {
	for {
		out, err := l.replica.Next()
		if out == nil || err != nil {
			l.flushReplies()
			return err
		}
		l.received(out)
		l.readers.submitted(out.Work)
		// Without a write the applier comes first: a caller may wait for it, and it
		// begins when the loop has nothing more to do.
		l.flushPeers(!out.Save.Empty() || len(out.Work) == 0)
		l.works.push(out.Work...)
		l.flushReplies()
		if !out.Save.Empty() {
			if err := l.save(out.Save); err != nil {
				return err
			}
			l.flushPeers(true)
		}
		if out.Changed {
			l.changed()
		}
		for _, a := range out.Alarms {
			l.alarm(string(a.Kind), fmt.Sprintf("from %s: %s", l.nameOf(a.From), a.Text))
		}
		for _, note := range out.Notes {
			l.log.Warn("raft", "note", note)
		}
		for _, action := range out.Actions {
			l.log.Info("autopilot", "action", action)
		}
	}
}

// received looks at the parts of a snapshot that have arrived. That some of it could
// not be stored is no reason to stop: the core finds the installation failed, and the
// leader begins anew.
func (l *loop) received(out *replica.Output) {
	if out.Unstored != nil {
		l.log.Warn("part of a snapshot not stored", "err", out.Unstored)
		l.progress.transferErr = out.Unstored
	} else if len(out.Chunks) > 0 {
		c := &out.Chunks[len(out.Chunks)-1]
		l.isBehind("receiving a snapshot from the leader", "index", c.Meta.Index, "bytes", c.Offset+uint64(c.Length), "of", c.Meta.Bytes)
	}
}

// behindTicks is how often the log says how far a node has come that is behind: 2 s.
const behindTicks = 100

func (l *loop) isBehind(what string, attrs ...any) {
	if l.ticks-l.behindAt >= behindTicks {
		l.behindAt = l.ticks
		l.log.Info(what, attrs...)
	}
}

// save writes to the log and lets leave what waited for that.
func (l *loop) save(save raft.Save) error {
	began := time.Now()
	err := l.store.Save(save)
	took := time.Since(began)
	l.pace.add(took)
	l.saveTook.Store(int64(took))
	return l.replica.Saved(save.LSN, err)
}

// send takes a message to a peer; flushPeers lets it leave.
func (l *loop) send(to raft.ID, m wire.PeerMessage) bool {
	if l.removed {
		return false
	}
	p := l.peer(to)
	if m.Raft != nil && m.Raft.Kind == raft.MsgSnapshot {
		l.sendChunk(p, *m.Raft)
		return true
	}
	return p.send(m)
}

// sendChunk reads a part of a snapshot on a goroutine of its own: the disk may
// be slow, and the loop must not wait for it. The parts leave in order: the peer
// drops others, and raft sends them again only after an election timeout.
func (n *Node) sendChunk(p *peer, m raft.Message) {
	chunk := *m.Snapshot
	before, sent := p.chunk, make(chan struct{})
	p.chunk = sent
	n.group.Go(func() {
		defer close(sent)
		err := n.store.Fill(&chunk)
		if before != nil {
			<-before
		}
		if err != nil {
			n.log.Warn("snapshot can't be read for a peer", "peer", n.nameOf(p.id), "err", err)
			return
		}
		m.Snapshot = &chunk
		p.send(wire.PeerMessage{Raft: &m})
		p.flush(false)
	})
}

// peer finds or makes the connection to a member.
func (l *loop) peer(id raft.ID) *peer {
	p, ok := l.peers[id]
	if !ok {
		p = l.newPeer(id)
		l.peers[id] = p
	}
	return p
}

// lost hears that a connection to or of a peer broke. Ours to one that is no member
// ends with it: it may have been answered that it can't become one.
func (l *loop) lost(id raft.ID) {
	l.replica.LostPeer(id)
	l.leaveOthers(func(p *peer) bool { return p.id == id })
}

// leaveOthers ends connections to those that are neither members nor the leader.
func (l *loop) leaveOthers(which func(*peer) bool) {
	config := l.replica.Configuration()
	for id, p := range l.peers {
		_, in := config.Member(id)
		if which(p) && !in && !slices.Contains(config.Outgoing, id) && len(config.Members) > 0 && id != l.replica.Leader() {
			p.cancel()
			delete(l.peers, id)
		}
	}
}

// flushPeers lets messages leave, directly or by their writers. Directly, with
// durability fsync, is for those that a write to the disk follows, or that waited for
// one: a writer that has to be woken first begins when the disk is busy already, and
// on the other side theirs waits behind it.
func (l *loop) flushPeers(directly bool) {
	for _, p := range l.peers {
		p.flush(directly && l.direct)
	}
}

// changed follows role, term, leader and configuration.
func (l *loop) changed() {
	config := l.replica.Configuration()
	l.book.setConfig(config, l.replica.Committed())
	st := l.replica.Status()
	leader := l.nameOf(st.Leader)
	if st.Leader == 0 {
		leader = ""
	}
	role := l.role()
	l.leads.Store(l.replica.IsLeader())
	if now := (seen{role, uint64(st.Term), leader}); now != l.seen {
		l.seen = now
		l.log.Info("role", "role", role, "term", st.Term, "leader", leader)
		l.publishMeta()
	}
	l.leaveOthers(func(*peer) bool { return true })
	l.tellRemoved()
	l.confirmCaughtUp()
	for _, m := range config.Members {
		if m.ID != l.id && !l.removed {
			l.peer(m.ID) // connects ahead of need: an election must not wait for it
		}
	}
}

// everyTick does what needs time but no message.
func (l *loop) everyTick() error {
	if l.ticks++; l.ticks%replica.JoinTicks == 0 {
		l.askToJoin()
	}
	if l.ticks%filesTicks == 0 {
		if err := l.watchFiles(); err != nil {
			return err
		}
	}
	l.watchProgress()
	l.checkConditions()
	l.countPeers()
	if full := l.replica.Full() != nil; full != l.isFull || l.ticks%spaceTicks == 0 {
		l.watchSpace()
	}
	l.serveOverdueStale()
	l.watchPace()
	l.watchRoundTrips()
	l.announceReady()
	l.watchLeave()
	if l.replica.Leader() != 0 && !l.replica.Behind() && !l.replica.Consistency().Diverged {
		l.ledAt = l.ticks
		l.lags.Store(false)
	} else if l.ticks-l.ledAt >= leaderlessTicks {
		l.ledAt = l.ticks
		l.lags.Store(true)
		l.watches.add(func() { l.watches.endAll(wire.EndNoLeader, 0) })
	}
	return l.watchTrust()
}
