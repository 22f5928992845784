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
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/syncsh/syncsh/internal/secure"
)

// Times of memberlist, which can't change them while it runs. A probe allows for a round
// trip of 500 ms, and a killed member of a small cluster is still noticed sooner than
// with memberlist's defaults for a LAN. A member that is wrongly held for gone on an
// overloaded machine refutes that by itself, and nothing but hints depends on it.
const (
	probeInterval    = 800 * time.Millisecond
	probeTimeout     = 600 * time.Millisecond
	suspicionMult    = 2 // suspected for 2 probe intervals before it is gone
	suspicionMaxMult = 2 // at most twice as long without a second opinion
	gossipInterval   = 100 * time.Millisecond
	pushPullInterval = 5 * time.Second // repairs what lost packets left behind
	streamTimeout    = 3 * time.Second
	gossipToTheDead  = 30 * time.Second
	goneReclaim      = 5 * time.Second // then its name may come back at another address
	broadcastTimeout = time.Second
	membersMax       = 1000 // names in the table; a liar can't fill the memory
)

// Errors of Start, SetMeta and Leave.
var (
	// ErrBadConfig is returned for a Config that can't be started.
	ErrBadConfig = errors.New("gossip: bad configuration")
	// errClosed is returned after Close.
	errClosed = errors.New("gossip: closed")
)

// Config is what a member is started with.
type Config struct {
	Name string   // unique in the cluster
	Port *Port    // from Listen
	Join []string // service addresses of any members; names are resolved at each try
	// Packets seals what is sent, nil: everything goes in the clear. With Open packets
	// in the clear are sent and taken too, while a cluster gets its key.
	Packets *secure.Packets
	Open    bool
	// Dial connects to the service port of a member; nil: TCP. What it returns is for
	// the preamble.
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	Meta   Meta // what this member says of itself; an empty Addr is filled in
	Logger *slog.Logger
	// OnChange is called from a goroutine of its own after members or what they
	// say have changed, once for all changes since it was called last.
	OnChange func()

	// resolve, if set, replaces DNS in tests.
	resolve func(ctx context.Context, addr string) ([]netip.AddrPort, error)
}

// Member is what gossip knows of one member.
type Member struct {
	Name       string
	Meta       Meta
	Alive      bool   // has not left, and answers
	gossipAddr string // ip:port
}

// Host is where its packets come from.
func (m Member) Host() string {
	host, _, _ := net.SplitHostPort(m.gossipAddr)
	return host
}

// Gossip is a running member.
type Gossip struct {
	name      string
	advertise netip.AddrPort
	list      *memberlist.Memberlist
	transport *transport
	log       *notices
	onChange  func()
	resolve   func(ctx context.Context, addr string) ([]netip.AddrPort, error)

	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup
	changed chan struct{} // a change waits for OnChange
	publish chan struct{} // this node's metadata waits to be broadcast

	mu      sync.Mutex
	meta    Meta
	encoded []byte
	members map[string]Member // by name, without this one
	closed  bool
}

// Start begins to gossip. It takes cfg.Port over unless it fails.
func Start(cfg Config) (*Gossip, error) {
	if cfg.Name == "" || len(cfg.Name) > NameBytesMax || !printable(cfg.Name) {
		return nil, fmt.Errorf("%w: name %q: want 1 to %d printable characters", ErrBadConfig, cfg.Name, NameBytesMax)
	}
	advertise := cfg.Port.advertise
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
	tr := newTransport(cfg.Port, cfg.Packets, cfg.Open, func(from netip.Addr) {
		log.warn("refused a gossip packet that is not encrypted with a known cluster key", "from", from)
	})
	if cfg.Dial != nil {
		tr.dial = cfg.Dial
	}
	if cfg.resolve == nil {
		cfg.resolve = resolve
	}
	g := &Gossip{
		resolve:   cfg.resolve,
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
	g.workers.Go(func() { g.seek(cfg.Join) })
	return g, nil
}

// settings is memberlist's configuration.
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
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict, c.Ping = d, d, d, d, d, d
	return c
}

// notify calls OnChange.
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

// signal wakes the goroutine that waits at c, or will.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// broadcast tells the others what SetMeta changed. It is the only caller of
// UpdateNode, which must not run twice at once.
func (g *Gossip) broadcast() {
	for {
		select {
		case <-g.publish:
			// A timeout means that nobody has heard it yet; memberlist keeps
			// it queued and push/pull repeats it.
			_ = g.list.UpdateNode(broadcastTimeout)
		case <-g.ctx.Done():
			return
		}
	}
}

// SetMeta changes what this member says of itself and returns before others
// have heard it. An empty Addr keeps the present one.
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
	signal(g.changed) // which members count depends on this node's cluster
	return nil
}

// Meta is what this member says of itself.
func (g *Gossip) Meta() Meta {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.meta
}

// Members returns this member and the others that were seen, those that are
// gone included, sorted by ID and name. Members of another cluster are left out.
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

// HandleStream takes over a connection to the service port whose preamble had
// wire.RoleGossip. Nothing behind the preamble may have been read from it.
func (g *Gossip) HandleStream(conn net.Conn) { g.transport.handleStream(conn) }

// Leave tells the others that this member goes, so that they need not find out.
// It waits until one has heard it, or timeout. It must not run beside Close.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.mu.Lock()
	closed := g.closed
	g.mu.Unlock()
	if closed {
		return errClosed
	}
	if err := g.list.Leave(timeout); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	return nil
}

// Close ends gossiping; without Leave before it the others notice after a while.
// It must not be called from OnChange.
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
