package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/gossip"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Node is a running member: what its goroutines share. What only the loop may touch is in
// type loop.
type Node struct {
	cfg       Config
	log       *slog.Logger
	id        raft.ID
	run       uint64 // see wire.Welcome
	advertise string
	started   time.Time
	startedAt time.Duration // of monotonic
	cluster   atomic.Pointer[string]

	dir       *persist.Dir
	recovered *persist.Recovered
	store     *replica.Store
	inbox     *inbox
	works     queue[replica.Work] // for the applier
	dirty     queue[*clientConn]  // with answers to send
	readers   *readers
	stale     staleReads
	queriers  queriers
	watches   *watches
	calls     *calls
	backups   backups
	reports   queue[reportAsk] // status with what was counted of calls
	book      *book
	guard     guard
	packets   *gossip.Port   // gossip's, until it is started; nil with Single
	gossip    *gossip.Gossip // nil with Single

	incoming incoming

	listener net.Listener // nil without an address

	unproven    unproven
	web         webConns
	certificate certificate
	clients     atomic.Int64
	saveTook    atomic.Int64 // ns that the last write to the log took
	leads       atomic.Bool  // for machineOptions
	backlogged  atomic.Bool  // see Replica.Backlogged
	applyBegan  atomic.Int64 // when the applier began with its entry, in ns since started

	holders
	pins   pins
	alarms raised
	rescue rescue
	census census
	relays atomic.Int64 // see relaysMax
	timers seenLines    // that failed

	ctx           context.Context // of all goroutines
	cancel        context.CancelFunc
	group         sync.WaitGroup
	ready         chan struct{}
	deployed      atomic.Bool // see Config.Deploying
	stopping      atomic.Bool
	clock         atomic.Int64 // the replica's, for deadlines
	lags          atomic.Bool  // see Lags
	done          chan struct{}
	err           error // why the loop ended; read after done
	gossipChanged signal
	// gossipStarted is closed once n.gossip is set, or never will be.
	gossipStarted chan struct{}
}

// Start opens the data directory and the service port and begins to find or
// found the cluster. It returns before there is one; Ready tells when.
func Start(cfg Config) (*Node, error) { return StartContext(context.Background(), cfg) }

// StartContext is Start, which gives up when starting ends. The node does not end with it.
func StartContext(starting context.Context, cfg Config) (*Node, error) {
	if err := cmp.Or(cfg.complete(), starting.Err()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	n := &Node{
		run: random64(), cfg: cfg, log: limitLines(cfg.Logger).With("node", cfg.Name), started: time.Now(), startedAt: monotonic(),
		works: queue[replica.Work]{wake: newSignal()}, reports: queue[reportAsk]{wake: newSignal()}, book: newBook(),
		ctx: ctx, cancel: cancel,
		ready: make(chan struct{}), done: make(chan struct{}), gossipChanged: newSignal(), gossipStarted: make(chan struct{}), web: webConns{conns: make(chan net.Conn)},
		timers: seenLines{most: 1, window: timerWindow},
	}
	n.setBudget(replica.NewBudget(cfg.Memory, n.durability()))
	n.inbox = newInbox(&n.budget)
	n.readers, n.watches, n.calls = newReaders(n), newWatches(n), newCalls()
	if err := cmp.Or(n.loadKeys(), n.loadCertificate()); err != nil {
		n.release(nil)
		return nil, err
	}
	keep := context.AfterFunc(starting, cancel)
	err := n.open()
	if !keep() {
		err = starting.Err()
	}
	if err != nil {
		n.release(nil)
		return nil, err
	}
	n.group.Go(n.reportCalls)
	go newLoop(n).live()
	return n, nil
}

// open takes everything that can be refused, and writes nothing before it has.
func (n *Node) open() error {
	if err := n.lookDir(); err != nil {
		return err
	}
	if err := n.listen(); err != nil {
		return err
	}
	n.group.Go(n.watchKeys)
	n.group.Go(n.accept) // others that start ask this node as it asks them
	if err := n.askAround(); err != nil {
		return err
	}
	if err := n.loadDir(); err != nil {
		return err
	}
	if n.cfg.Single {
		return n.foundAlone()
	}
	if err := n.awaitNoDuplicate(); err != nil {
		return err
	}
	return n.startGossip()
}

// listenTries bounds how many ports the system is asked for.
const listenTries = 20

// listen takes the service port, TCP and UDP. One that the system chooses is free for
// TCP; if it is not for UDP, another one is asked for.
func (n *Node) listen() error {
	if n.cfg.Addr == "" {
		return nil
	}
	for tries := 1; ; tries++ {
		l, err := net.Listen("tcp", n.cfg.Addr)
		if err != nil {
			return fmt.Errorf("can't listen on %s: %w", n.cfg.Addr, err)
		}
		n.listener = l
		if n.advertise, err = gossip.AdvertiseAddr(l.Addr().String(), n.cfg.Advertise); err != nil || n.cfg.Single {
			return err
		}
		n.packets, err = gossip.Listen(l.Addr().String(), n.cfg.Advertise)
		if !errors.Is(err, gossip.ErrPortInUse) || !strings.HasSuffix(n.cfg.Addr, ":0") || tries == listenTries {
			return err
		}
		l.Close()
	}
}

// live is the life of the node, on the loop's goroutine.
func (l *loop) live() {
	err := l.boot()
	if err == nil {
		err = l.drive()
	}
	if err != nil && !errors.Is(err, ErrRefused) { // which is the caller's to tell, once
		l.log.Error("node stops", "err", err)
	}
	l.err = err
	l.release(l.closeLog)
	close(l.done)
}

// closeLog makes the log whole: the next start need not ask what a crash took. What found
// no space in it was never acknowledged.
func (l *loop) closeLog() error {
	if l.replica == nil {
		return nil
	}
	if err := l.store.Sync(); err != nil && !errors.Is(err, persist.ErrNoSpace) {
		return err
	}
	if l.distrusted {
		return nil
	}
	return l.unmark()
}

// release ends all goroutines and gives everything back. After Stop it calls stop, if not
// nil, before it closes the directory.
func (n *Node) release(stop func() error) {
	n.cancel()
	if n.listener != nil {
		n.listener.Close()
	}
	if n.gossip != nil {
		n.gossip.Close() //nolint:errcheck // nothing is left to do about it
	} else if n.packets != nil {
		n.packets.Close() //nolint:errcheck // as above
	}
	n.group.Wait()
	n.backups.closeAll()
	if n.stopping.Load() && n.err == nil && stop != nil {
		n.err = stop()
	}
	if n.dir != nil {
		if err := n.dir.Close(); err != nil && n.err == nil {
			n.err = err
		}
	}
}

// Ready is closed once the node belongs to a cluster with a leader and has
// applied what was committed when it first heard from it.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Done is closed when the node has stopped, by itself or by Stop.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err is why the node stopped by itself; nil after Stop. Valid after Done.
func (n *Node) Err() error { return n.err }

// Addr is the address that others use; empty without a listener.
func (n *Node) Addr() string { return n.advertise }

// ID of the node, drawn when its data directory was made.
func (n *Node) ID() raft.ID { return n.id }

// Name of the node.
func (n *Node) Name() string { return n.cfg.Name }

// Cluster is the id of the cluster, empty while there is none.
func (n *Node) Cluster() string {
	if p := n.cluster.Load(); p != nil {
		return *p
	}
	return ""
}

// stopTransferWait bounds how long Stop waits for another member to lead.
const stopTransferWait = 2 * time.Second

// Stop transfers leadership, tells the others and closes (scenario 45). A node that
// does not vote and keeps nothing can't come back as the same member, so it is taken
// out of the cluster.
func (n *Node) Stop(ctx context.Context) error {
	left := make(chan struct{})
	n.inbox.do(func(l *loop) { l.leave(left) })
	select {
	case <-left:
	case <-time.After(stopTransferWait):
	case <-n.done:
	case <-ctx.Done():
	}
	if n.gossip != nil {
		if err := n.gossip.Leave(time.Second); err != nil {
			n.log.Debug("gossip leave", "err", err)
		}
	}
	n.stopping.Store(true)
	n.cancel()
	<-n.done
	return n.err
}

// Kill ends the node at once, as a crash of the process would.
func (n *Node) Kill() {
	n.cancel()
	<-n.done
}

// leave does what a node owes the others before it stops, and closes done behind it.
func (l *loop) leave(done chan struct{}) {
	r := l.replica
	switch {
	case r == nil:
		close(done)
	case r.IsLeader():
		if err := r.Transfer(0); err != nil {
			l.log.Debug("no transfer of leadership", "err", err)
			close(done)
			return
		}
		l.leaving = done
	case l.cfg.Data == "" && (l.role() == "observer" || l.role() == "learner"):
		r.Submit(answered(done), wire.Request{Op: wire.OpMember, TimeoutMs: uint32(stopTransferWait.Milliseconds()), Payload: wire.AppendMemberChange(nil, nil, []raft.ID{l.id})})
	default:
		close(done)
	}
}

// watchLeave waits, a tick at a time, for another member to lead.
func (l *loop) watchLeave() {
	switch {
	case l.leaving == nil:
	case !l.replica.IsLeader():
		close(l.leaving)
		l.leaving = nil
	default: // again, if it was given up
		if err := l.replica.Transfer(0); err != nil {
			l.log.Debug("no transfer of leadership", "err", err)
		}
	}
}

// answered is closed when there is an answer.
type answered chan struct{}

func (a answered) Reply(uint64, []byte) { close(a) }

// random64 draws a number that is not 0.
func random64() uint64 {
	for {
		var b [8]byte
		rand.Read(b[:]) //nolint:errcheck // never fails
		if v := binary.LittleEndian.Uint64(b[:]); v != 0 {
			return v
		}
	}
}
