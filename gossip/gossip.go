package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/syncsh/syncsh/internal/gossipport"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/socket"
)

// These are memberlist's timing settings, which cannot change at run time. They tolerate a
// 500 ms round trip, but detect a dead member of a small cluster sooner than memberlist's
// LAN defaults. A false positive on an overloaded host is harmless, because the member
// refutes it and liveness is only a hint.
const (
	probeInterval    = 800 * time.Millisecond
	probeTimeout     = 600 * time.Millisecond
	suspicionMult    = 2 // a member is suspect for 2 probe intervals before it is declared dead
	suspicionMaxMult = 2 // suspicion lasts up to twice as long if no other member confirms it
	gossipInterval   = 100 * time.Millisecond
	pushPullInterval = 5 * time.Second // full state sync, which makes up for lost packets
	streamTimeout    = 3 * time.Second
	gossipToTheDead  = 30 * time.Second
	goneReclaim      = 5 * time.Second // how long until a dead member's name may be reused at another address
	broadcastTimeout = time.Second
	membersMax       = 1000 // limits the member table, so that a malicious peer cannot exhaust memory
)

// Errors returned by Start, SetMeta and Leave.
var (
	// ErrBadConfig is returned for an invalid name or address.
	ErrBadConfig = gossipport.ErrBadConfig
	errClosed    = errors.New("gossip: closed")
)

// Config holds the settings for Start.
type Config struct {
	Name string   // unique in the cluster
	Port *Port    // from Listen
	Join []string // service addresses of other members; host names are resolved on every attempt
	// Peers, if set, returns the service addresses of members that are known to be running by other
	// means. They are contacted like those in Join.
	Peers func() []string
	// HasMember, if set, is asked about an address that does not respond to gossip. It reports whether
	// a member of a cluster is there all the same, for example one that is still starting. See Seeking.
	HasMember func(ctx context.Context, addr string) bool
	// Packets encrypts and authenticates packets. If it is nil, they are sent in plaintext.
	// If Open is set, plaintext packets are sent and accepted as well, which lets a running
	// cluster switch to encryption.
	Packets *secure.Packets
	Open    bool
	// Dial connects to a member's service port; nil means plain TCP. The preamble is
	// written to the connection it returns.
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	Meta   Meta // this member's metadata; an empty Addr defaults to the advertised address
	Logger *slog.Logger
	// OnChange is called on a dedicated goroutine after the members or their metadata have
	// changed. One call may cover several changes.
	OnChange func()
}

// Member is a node known through gossip.
type Member struct {
	Name       string
	Meta       Meta
	Alive      bool   // responsive, and has not left
	gossipAddr string // ip:port
}

// Host returns the IP address that the member uses for gossip.
func (m Member) Host() string {
	host, _, _ := net.SplitHostPort(m.gossipAddr)
	return host
}

// Gossip is the local node's gossip instance.
type Gossip struct {
	name      string
	advertise netip.AddrPort
	list      *memberlist.Memberlist
	transport *transport
	log       *notices
	onChange  func()
	network   socket.Network

	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup
	changed chan struct{} // signals that OnChange must be called
	publish chan struct{} // signals that this node's metadata must be broadcast
	seeking atomic.Bool   // see Seeking

	mu      sync.Mutex
	meta    Meta
	encoded []byte
	members map[string]Member // the other members, by name
	left    bool              // Leave was called
	closed  bool

	stranger   *foreignError // the last node that was refused because it belongs to another cluster
	strangerAt time.Time
}

// Start starts gossiping. On success it takes ownership of cfg.Port.
func Start(cfg Config) (*Gossip, error) {
	if cfg.Name == "" || len(cfg.Name) > NameBytesMax || !printable(cfg.Name) {
		return nil, fmt.Errorf("%w: name %q must consist of 1 to %d printable characters", ErrBadConfig, cfg.Name, NameBytesMax)
	}
	port := cfg.Port
	advertise := port.Addr()
	if cfg.Meta.Addr == "" {
		cfg.Meta.Addr = advertise.String()
	}
	encoded, err := cfg.Meta.encode()
	if err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	log := newNotices(cfg.Logger)
	tr := newTransport(port, cfg.Packets, cfg.Open, func(from netip.Addr) {
		log.warn("refused a gossip packet that is not encrypted with a known cluster key", "from", from)
	})
	if cfg.Dial != nil {
		tr.dial = cfg.Dial
	}
	g := &Gossip{
		network:   port.Network(),
		name:      cfg.Name,
		advertise: advertise,
		transport: tr,
		log:       log,
		onChange:  cfg.OnChange,
		changed:   make(chan struct{}, 1),
		publish:   make(chan struct{}, 1),
		meta:      cfg.Meta,
		encoded:   encoded,
		members:   make(map[string]Member),
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.list, err = memberlist.Create(g.settings())
	if err != nil {
		g.cancel()
		_ = tr.Shutdown()
		return nil, fmt.Errorf("gossip: %w", err)
	}
	g.workers.Go(g.notify)
	g.workers.Go(g.broadcast)
	g.seeking.Store(len(cfg.Join) > 0)
	g.workers.Go(func() { g.seek(cfg) })
	return g, nil
}

func (g *Gossip) settings() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.name
	c.Transport = g.transport
	c.BindPort = int(g.advertise.Port())
	c.AdvertisePort = int(g.advertise.Port())
	c.ProbeInterval = probeInterval
	c.ProbeTimeout = probeTimeout
	c.SuspicionMult = suspicionMult
	c.SuspicionMaxTimeoutMult = suspicionMaxMult
	c.GossipInterval = gossipInterval
	c.PushPullInterval = pushPullInterval
	c.TCPTimeout = streamTimeout
	c.GossipToTheDeadTime = gossipToTheDead
	c.DeadNodeReclaimTime = goneReclaim
	c.Logger = log.New(g.log, "", 0)
	d := delegate{g}
	c.Delegate = d
	c.Events = d
	c.Alive = d
	c.Merge = d
	c.Conflict = d
	c.Ping = d
	return c
}

// notify calls OnChange whenever the members change. It runs until Close is called.
func (g *Gossip) notify() {
	for {
		select {
		case <-g.changed:
			if g.onChange != nil {
				g.onChange()
			}
		case <-g.ctx.Done():
			return
		}
	}
}

// signal sends on c without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// broadcast publishes the changes made by SetMeta. It is the only caller of UpdateNode,
// which must not run concurrently.
func (g *Gossip) broadcast() {
	for {
		select {
		case <-g.publish:
			if g.hasLeft() { // memberlist forgets a member that has left, and UpdateNode then panics
				return
			}
			// A timeout only means that no member has received the update yet. It stays
			// queued, and push/pull also delivers it.
			_ = g.list.UpdateNode(broadcastTimeout)
		case <-g.ctx.Done():
			return
		}
	}
}

func (g *Gossip) hasLeft() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.left
}

// SetMeta updates this member's metadata and broadcasts it asynchronously, unless the member
// has left. An empty Addr keeps the current one.
func (g *Gossip) SetMeta(m Meta) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return errClosed
	}
	if m.Addr == "" {
		m.Addr = g.meta.Addr
	}
	if m == g.meta {
		return nil
	}
	encoded, err := m.encode()
	if err != nil {
		return err
	}
	g.meta, g.encoded = m, encoded
	signal(g.publish)
	signal(g.changed) // the result of Members depends on this node's cluster ID
	return nil
}

// Meta returns this member's metadata.
func (g *Gossip) Meta() Meta {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.meta
}

// Members returns all known members, including this one and dead ones, sorted by ID and
// name. It omits members of other clusters.
func (g *Gossip) Members() []Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	list := []Member{{Name: g.name, Meta: g.meta, Alive: true, gossipAddr: g.advertise.String()}}
	for _, m := range g.members {
		if !foreign(g.meta, m.Meta) {
			list = append(list, m)
		}
	}
	slices.SortFunc(list, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Meta.ID, b.Meta.ID), cmp.Compare(a.Name, b.Name)) })
	return list
}

// strangerShownFor is how long Stranger reports a node after its last refusal. A node that keeps
// trying to join is refused at least once per seekWaitMax.
const strangerShownFor = 3 * seekWaitMax

// Stranger returns the name and address of a node of another cluster that has recently tried to
// join this member, or that this member has tried to join. It returns "" if there is none.
func (g *Gossip) Stranger() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stranger == nil || time.Since(g.strangerAt) > strangerShownFor {
		return ""
	}
	return g.stranger.name + " at " + g.stranger.addr
}

// HandleStream takes ownership of a connection whose preamble had wire.RoleGossip. The
// caller must not have read past the preamble.
func (g *Gossip) HandleStream(conn net.Conn) { g.transport.handleStream(conn) }

// Leave announces that this member is leaving, so that the others need not detect a
// failure. It waits until the announcement has been sent or the timeout expires. It must
// not be called concurrently with Close.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.mu.Lock()
	closed := g.closed
	g.left = true
	g.mu.Unlock()
	if closed {
		return errClosed
	}
	if err := g.list.Leave(timeout); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	return nil
}

// Close stops gossiping. Unless Leave was called first, the other members detect this as a
// failure. It must not be called from OnChange.
func (g *Gossip) Close() error {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return nil
	}
	g.closed = true
	g.mu.Unlock()
	g.cancel()
	err := g.list.Shutdown()
	g.workers.Wait()
	return err
}
