package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/syncsh/syncsh/internal/gossipport"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/socket"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/raft"
)

// logBuffer collects log lines of several goroutines.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) has(s string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.b.String(), s)
}

// peer is a node that takes part in gossip. It listens on a TCP port, and passes the incoming
// connections to Gossip.
type peer struct {
	*Gossip
	addr    string
	keys    secure.Keys
	log     *logBuffer
	stop    func()
	changes chan struct{} // receives a value when Gossip reports a change; buffers at most one
}

// peerConfig is a gossip Config, plus the addresses and keys that startPeer needs to bind the
// node's port.
type peerConfig struct {
	Config
	Bind, Advertise string
	Keys            secure.Keys
}

func (b peerConfig) start(t *testing.T) (*Gossip, error) {
	network, _ := memnet.At(t, b.Bind)
	port, err := gossipport.Listen(network, b.Bind, b.Advertise)
	if err != nil {
		return nil, err
	}
	b.Port = port
	g, err := Start(b.Config)
	if err != nil {
		_ = b.Port.Close()
	}
	return g, err
}

// startPeer starts a gossip node on a loopback address. If configure is not nil, it can change the
// default configuration first.
func startPeer(t *testing.T, name string, configure func(*peerConfig)) *peer {
	t.Helper()
	p := &peer{log: &logBuffer{}, changes: make(chan struct{}, 1)}
	cfg := peerConfig{Bind: memnet.Addrs(t, 1)[0], Config: Config{
		Name:   name,
		Meta:   Meta{ID: raft.ID(name[len(name)-1]), Expect: 3},
		Logger: slog.New(slog.NewTextHandler(p.log, nil)),
		OnChange: func() {
			select {
			case p.changes <- struct{}{}:
			default:
			}
		},
	}}
	if configure != nil {
		configure(&cfg)
	}
	if p.keys = cfg.Keys; p.keys != nil { // authenticate connections, as a real node does
		cfg.Packets = secure.NewPackets(p.keys)
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := memnet.Dialer(t)(ctx, addr)
			if err != nil {
				return nil, err
			}
			proven, err := secure.Dial(conn, &secure.Credentials{Keys: p.keys})
			if err != nil {
				_ = conn.Close()
				return nil, err
			}
			return proven, nil
		}
	}
	ln := memnet.Listen(t, cfg.Bind)
	g, err := cfg.start(t)
	if err != nil {
		t.Fatal(err)
	}
	p.Gossip, p.addr = g, cfg.Bind
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.accept(ln)
	}()
	p.stop = sync.OnceFunc(func() {
		_ = ln.Close()
		<-done
		if err := g.Close(); err != nil {
			t.Errorf("%s: close: %v", name, err)
		}
	})
	t.Cleanup(p.stop)
	return p
}

// accept passes incoming TCP connections to Gossip, as a real syncsh node does.
func (p *peer) accept(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		if p.keys != nil {
			proven, err := secure.Accept(conn, p.keys, nil)
			if err != nil {
				_ = conn.Close()
				continue
			}
			conn = proven
		}
		if role, err := wire.ReadPreamble(conn); err != nil || role != wire.RoleGossip {
			_ = conn.Close()
			continue
		}
		p.HandleStream(conn)
	}
}

func withJoin(addrs ...string) func(*peerConfig) {
	return func(c *peerConfig) { c.Join = addrs }
}

// awaitPeer waits until the given condition is true. It checks the condition whenever the peer p
// reports a change, and every 20 ms. The description appears in the failure message if the wait
// times out.
func awaitPeer(t *testing.T, p *peer, description string, condition func() bool) {
	t.Helper()
	deadline := time.After(wiretest.Patience)
	for !condition() {
		select {
		case <-p.changes:
		case <-time.After(20 * time.Millisecond):
		case <-deadline:
			p.log.mu.Lock()
			defer p.log.mu.Unlock()
			t.Fatalf("%s: not within %v; members %+v; log:\n%s", description, wiretest.Patience, p.Members(), p.log.b.String())
		}
	}
}

// aliveNames returns the names of the members that p considers alive.
func (p *peer) aliveNames() string {
	var list []Member
	for _, m := range p.Members() {
		if m.Alive {
			list = append(list, m)
		}
	}
	return names(list)
}

func TestThreeFindEachOther(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n1 := startPeer(t, "n1", nil)
		n2 := startPeer(t, "n2", withJoin(n1.addr))
		n3 := startPeer(t, "n3", withJoin(n1.addr))
		all := []*peer{n1, n2, n3}
		for _, p := range all {
			awaitPeer(t, p, "three members", func() bool { return p.aliveNames() == "n1 n2 n3" })
		}
		for i, m := range n3.Members() {
			if m.Name != all[i].name || m.Meta.Addr != all[i].addr || m.gossipAddr != all[i].addr || m.Meta.ID != raft.ID('1'+i) {
				t.Errorf("member %d: %+v", i, m)
			}
		}

		meta := n2.Meta()
		meta.Role, meta.Term, meta.View = "leader", 7, strings.Repeat("a", 32)
		if err := n2.SetMeta(meta); err != nil {
			t.Fatal(err)
		}
		if n2.Members()[1].Meta != meta {
			t.Error("a node does not see its own change at once")
		}
		for _, p := range all {
			awaitPeer(t, p, "changed metadata", func() bool { return p.Members()[1].Meta == meta })
		}
		meta.Role = strings.Repeat("x", roleBytesMax+1)
		if err := n2.SetMeta(meta); !errors.Is(err, errBadMeta) {
			t.Errorf("bad metadata: got %v", err)
		}

		if err := n3.Close(); err != nil { // Close notifies no peers, so to them it looks like a crash
			t.Fatal(err)
		}
		awaitPeer(t, n1, "n3 is gone", func() bool { return n1.aliveNames() == "n1 n2" })
		if err := n2.Leave(5 * time.Second); err != nil {
			t.Fatal(err)
		}
		awaitPeer(t, n1, "n2 is gone", func() bool { return n1.aliveNames() == "n1" })
		if got := len(n1.Members()); got != 3 {
			t.Errorf("%d members, want those that are gone too", got)
		}
		if err := n3.SetMeta(meta); !errors.Is(err, errClosed) {
			t.Errorf("closed: got %v", err)
		}
		if err := n3.Leave(0); !errors.Is(err, errClosed) {
			t.Errorf("closed: got %v", err)
		}
	})
}

// A node may take long to stop after it has left, and change its metadata meanwhile. By then
// memberlist has forgotten it.
func TestMetaLongAfterLeaving(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n1 := startPeer(t, "n1", nil)
		n2 := startPeer(t, "n2", withJoin(n1.addr))
		awaitPeer(t, n1, "n2 has joined", func() bool { return n1.aliveNames() == "n1 n2" })
		if err := n2.Leave(time.Second); err != nil {
			t.Fatal(err)
		}
		meta := n2.Meta()
		for range 4 {
			time.Sleep(gossipToTheDead * 3 / 4)
			meta.Full = !meta.Full
			if err := n2.SetMeta(meta); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(pushPullInterval)
		if got := n1.aliveNames(); got != "n1" {
			t.Errorf("the live members are %q, want only n1", got)
		}
	})
}

// A node keeps retrying an address in its join list until another node starts there. The list may
// also contain the node's own address.
func TestJoinIsRetried(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		lateAddr := memnet.Addrs(t, 1)[0]
		n1 := startPeer(t, "n1", func(c *peerConfig) { c.Join = []string{c.Bind, lateAddr} })
		awaitPeer(t, n1, "a failed try is logged", func() bool { return n1.log.has("retrying") })
		if !n1.log.has(`err="failed to join `) {
			t.Error("the log does not say in one line why nobody was reached")
		}
		startPeer(t, "n2", func(c *peerConfig) { c.Bind = lateAddr })
		awaitPeer(t, n1, "n2 is found", func() bool { return n1.aliveNames() == "n1 n2" })
	})
}

func testClusterID(c byte) string { return strings.Repeat(string(c), 32) }

func TestAnotherClusterIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		inCluster := func(cluster string, join ...string) func(*peerConfig) {
			return func(c *peerConfig) { c.Meta.Cluster, c.Join = cluster, join }
		}
		n1 := startPeer(t, "n1", inCluster(testClusterID('a')))
		n2 := startPeer(t, "n2", inCluster(testClusterID('b'), n1.addr))
		n3 := startPeer(t, "n3", inCluster("", n1.addr, n2.addr)) // n3 has no cluster, and contacts both n1 and n2
		for _, p := range []*peer{n1, n2} {
			awaitPeer(t, p, "the refusal is logged", func() bool { return p.log.has("refused a node from another cluster") })
			if !p.log.has(testClusterID('a')) || !p.log.has(testClusterID('b')) {
				t.Error("the line does not name both clusters")
			}
		}
		if first, second := n1.Stranger(), n2.Stranger(); first != "n2 at "+n2.addr || second != "n1 at "+n1.addr {
			t.Errorf("n1 reports the stranger %q, and n2 reports %q", first, second)
		}
		awaitPeer(t, n3, "n3 meets both", func() bool { return n3.aliveNames() == "n1 n2 n3" })
		awaitPeer(t, n1, "n3 is let in", func() bool { return n1.aliveNames() == "n1 n3" })
		if got := n2.aliveNames(); strings.Contains(got, "n1") {
			t.Errorf("n2 sees %s", got)
		}
		meta := n3.Meta()
		meta.Cluster = testClusterID('a')
		if err := n3.SetMeta(meta); err != nil {
			t.Fatal(err)
		}
		if got := n3.aliveNames(); got != "n1 n3" {
			t.Errorf("after it joined a cluster n3 still sees %s", got)
		}

		// A refusal that is not repeated expires.
		quiet := startPeer(t, "n4", inCluster(testClusterID('c')))
		quiet.recordRefusal(&foreignError{name: "n5"})
		quiet.strangerAt = time.Now().Add(-2 * strangerShownFor)
		if got := quiet.Stranger(); got != "" {
			t.Errorf("an old refusal is reported: %q", got)
		}
	})
}

// Members of another cluster are rejected even if a third node reports them.
func TestStrangersAreNotAdmitted(t *testing.T) {
	g := &Gossip{name: "n1", log: newNotices(slog.New(slog.DiscardHandler)), members: map[string]Member{}, meta: Meta{ID: 1, Addr: "x:1", Cluster: testClusterID('a')}}
	node := func(name, cluster string) *memberlist.Node {
		meta, err := Meta{ID: 2, Addr: "x:2", Cluster: cluster}.encode()
		if err != nil {
			t.Fatal(err)
		}
		return &memberlist.Node{Name: name, Meta: meta}
	}
	var wrong *foreignError
	if err := (delegate{g}).NotifyAlive(node("n2", testClusterID('b'))); !errors.As(err, &wrong) {
		t.Errorf("another cluster: got %v", err)
	}
	if err := (delegate{g}).NotifyAlive(&memberlist.Node{Name: "n2", Meta: []byte("lies")}); !errors.Is(err, errBadMeta) {
		t.Errorf("lies: got %v", err)
	}
	if err := (delegate{g}).NotifyAlive(node("n\x1b2", "")); !errors.Is(err, errBadMeta) {
		t.Errorf("bad name: got %v", err)
	}
	for i := range membersMax {
		g.seen(node(fmt.Sprint("m", i), ""), true)
	}
	if err := (delegate{g}).NotifyAlive(node("n2", "")); err == nil {
		t.Error("one more than membersMax was let in")
	}
	g.seen(node("m7", ""), false)
	if err := (delegate{g}).NotifyAlive(node("n2", "")); err != nil {
		t.Errorf("a gone member's room was not given away: %v", err)
	}
}

func TestKeysMustMatch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		key := func(k secure.Keys, join ...string) func(*peerConfig) {
			return func(c *peerConfig) { c.Keys, c.Join = k, join }
		}
		right, wrong := secure.Keys{secure.NewKey()}, secure.Keys{secure.NewKey()}
		n1 := startPeer(t, "n1", key(right))
		packet, err := memnet.Of(t).Host("").ListenPacket("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer packet.Close()
		awaitPeer(t, n1, "a packet without a key is logged", func() bool {
			packet.WriteToUDPAddrPort([]byte("let me in"), netip.MustParseAddrPort(n1.addr)) // the error is ignored, because the next line checks for arrival
			return n1.log.has("not encrypted with a known cluster key")
		})
		n2 := startPeer(t, "n2", key(right, n1.addr))
		n3 := startPeer(t, "n3", key(wrong, n1.addr))
		n4 := startPeer(t, "n4", key(nil, n1.addr))
		awaitPeer(t, n1, "n2 is let in", func() bool { return n1.aliveNames() == "n1 n2" })
		awaitPeer(t, n3, "a wrong key is logged", func() bool { return n3.log.has("has another key") })
		awaitPeer(t, n4, "no key is logged", func() bool { return n4.log.has("cannot reach join address") })
		awaitPeer(t, n2, "n2 sees n1", func() bool { return n2.aliveNames() == "n1 n2" })
		if n3.aliveNames() != "n3" || n4.aliveNames() != "n4" || n1.aliveNames() != "n1 n2" {
			t.Errorf("n1 sees %s, n3 %s, n4 %s", n1.aliveNames(), n3.aliveNames(), n4.aliveNames())
		}
	})
}

func TestNamesMustBeUnique(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n1 := startPeer(t, "n1", nil)
		n2 := startPeer(t, "n2", withJoin(n1.addr))
		awaitPeer(t, n1, "n2 is let in", func() bool { return n1.aliveNames() == "n1 n2" })
		other := startPeer(t, "n2", func(c *peerConfig) { c.Join, c.Meta.ID = []string{n1.addr}, 99 })
		awaitPeer(t, n1, "n1 logs the conflict", func() bool { return n1.log.has("two nodes have the same name") })
		awaitPeer(t, other, "the newcomer logs the conflict", func() bool { return other.log.has("another node has this node's name") })
		if got := n1.Members()[1]; got.gossipAddr != n2.addr {
			t.Errorf("n1 has the newcomer as n2: %+v", got)
		}
	})
}

func TestStartRefuses(t *testing.T) {
	addr := memnet.Addrs(t, 1)[0]
	good := func() peerConfig { return peerConfig{Config: Config{Name: "n1", Meta: Meta{ID: 1}}, Bind: addr} }
	for name, c := range map[string]struct {
		change func(*peerConfig)
		want   error
	}{
		"no name":        {func(c *peerConfig) { c.Name = "" }, ErrBadConfig},
		"escape in name": {func(c *peerConfig) { c.Name = "n\n1" }, ErrBadConfig},
		"port 0":         {func(c *peerConfig) { c.Bind = "127.0.0.1:0" }, ErrBadConfig},
		"no port":        {func(c *peerConfig) { c.Bind = "127.0.0.1" }, ErrBadConfig},
		"no id":          {func(c *peerConfig) { c.Meta.ID = 0 }, errBadMeta},
		"advertises all": {func(c *peerConfig) { c.Advertise = "0.0.0.0:7400" }, ErrBadConfig},
	} {
		cfg := good()
		c.change(&cfg)
		if g, err := cfg.start(t); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
			if err == nil {
				_ = g.Close()
			}
		}
	}
	n1 := startPeer(t, "n1", nil)
	if _, err := gossipport.Listen(socket.System{}, n1.addr, ""); !errors.Is(err, ErrPortInUse) || !strings.Contains(err.Error(), n1.addr) {
		t.Errorf("port in use: got %v", err)
	}
}

// The transport keeps at most streamsMax incoming connections (streams) open, and must close any
// further connection at once. Closing a stream must make room for a new one.
func TestStreamsAreBounded(t *testing.T) {
	tr := &transport{slots: make(chan struct{}, streamsMax), streams: make(chan net.Conn, streamsMax+1)}
	tr.ctx = t.Context()
	for range streamsMax {
		a, b := net.Pipe()
		defer b.Close()
		tr.handleStream(a)
	}
	a, b := net.Pipe()
	tr.handleStream(a)
	if _, err := b.Read(make([]byte, 1)); err == nil {
		t.Error("one too many was taken")
	}
	_ = (<-tr.streams).Close()
	a, b = net.Pipe()
	defer b.Close()
	tr.handleStream(a)
	if len(tr.slots) != streamsMax {
		t.Error("a closed stream did not free its slot")
	}
}

// Member n2 stops, and its address is taken over by a node that is also named n2 but belongs to
// another cluster. Member n1 must still detect that its own n2 is dead. When that n2 later returns
// at the same address, n1 must see it as alive again.
func TestNamesakeOfAnotherCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		inCluster := func(cluster string, join ...string) func(*peerConfig) {
			return func(c *peerConfig) { c.Meta.Cluster, c.Join = strings.Repeat(cluster, 32), join }
		}
		n1 := startPeer(t, "n1", inCluster("a"))
		addr := memnet.Addrs(t, 1)[0]
		for _, step := range []struct {
			config func(*peerConfig)
			alive  string
		}{{inCluster("a", n1.addr), "n1 n2"}, {inCluster("b"), "n1"}, {inCluster("a", n1.addr), "n1 n2"}} {
			n2 := startPeer(t, "n2", func(c *peerConfig) { step.config(c); c.Bind = addr })
			awaitPeer(t, n1, step.alive, func() bool { return n1.aliveNames() == step.alive })
			n2.stop()
		}
	})
}
