package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// packetBytesMax is the largest UDP payload there is.
	packetBytesMax = 65535
	// packetReadBufferBytes is what the kernel is asked to hold while this
	// process is busy, so that probes survive a burst of calls.
	packetReadBufferBytes = 1 << 20
	// streamsMax bounds the streams of others that are handled at once: each
	// costs a goroutine and up to a push/pull of memory.
	streamsMax = 32
	// unheardAfter is how long a member whose packets can't be opened is given.
	unheardAfter = 10 * time.Second
	// shunMax is how long an address is shunned at most: long enough for every member to probe it.
	shunMax = 30 * time.Second
)

// ErrPortInUse is returned when the UDP port is taken.
var ErrPortInUse = errors.New("gossip: UDP port is in use")

// transport lets memberlist share the service port: packets go through a UDP
// socket of the same port number, streams through TCP connections to the
// service port that start with the gossip preamble.
type transport struct {
	conn      *net.UDPConn
	advertise netip.AddrPort

	ctx     context.Context // ends dials that are under way at Shutdown
	cancel  context.CancelFunc
	packets chan *memberlist.Packet
	streams chan net.Conn
	slots   chan struct{} // one taken per stream that is handled
	reader  sync.WaitGroup
	shunned sync.Map // members' addresses to which nothing is sent, each until a time.Time

	sealed *secure.Packets // nil: packets are in the clear
	open   bool            // packets in the clear are sent and taken too
	refuse func(from netip.Addr)
	dial   func(ctx context.Context, addr string) (net.Conn, error)
}

// Port is the UDP socket of a member that is yet to be started, with the address
// that others send to.
type Port struct {
	conn      *net.UDPConn
	advertise netip.AddrPort
}

// Listen takes what Start could be refused: the UDP port of bind, and the address
// that advertise, or else bind, stands for. It returns ErrPortInUse when the port
// is taken.
func Listen(bind, advertise string) (*Port, error) {
	others, err := resolveAdvertise(bind, advertise)
	if err != nil {
		return nil, err
	}
	addr, err := net.ResolveUDPAddr("udp", bind)
	if err != nil {
		return nil, fmt.Errorf("gossip: address %s: %w", bind, err)
	}
	conn, err := net.ListenUDP("udp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%w: %s", ErrPortInUse, bind)
	}
	if err != nil {
		return nil, fmt.Errorf("gossip: listen on UDP %s: %w", bind, err)
	}
	return &Port{conn, others}, nil
}

// Close gives the port back; Gossip.Close does that for a member that was started.
func (p *Port) Close() error { return p.conn.Close() }

// newTransport takes a port over. refuse hears of packets that no key fits.
func newTransport(p *Port, sealed *secure.Packets, open bool, refuse func(from netip.Addr)) *transport {
	_ = p.conn.SetReadBuffer(packetReadBufferBytes) // the kernel's default works too
	t := &transport{
		conn:      p.conn,
		advertise: p.advertise,
		packets:   make(chan *memberlist.Packet),
		streams:   make(chan net.Conn),
		slots:     make(chan struct{}, streamsMax),
		sealed:    sealed, open: open, refuse: refuse,
		dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		},
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.reader.Go(t.read)
	return t
}

// read hands packets to memberlist until the socket is closed.
func (t *transport) read() {
	buf := make([]byte, packetBytesMax)
	heard := map[netip.Addr]time.Time{} // whose packets could be opened, and when last
	for {
		n, from, err := t.conn.ReadFromUDPAddrPort(buf)
		if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n == 0 {
			continue // an ICMP answer to an earlier packet, or an empty one
		}
		packet, ok := t.unseal(buf[:n])
		now := time.Now()
		if !ok {
			// While keys are replaced each packet comes under both, and one may be unknown.
			if now.Sub(heard[from.Addr()]) > unheardAfter {
				t.refuse(from.Addr())
			}
			continue
		}
		if len(heard) > membersMax {
			clear(heard)
		}
		heard[from.Addr()] = now
		p := &memberlist.Packet{Buf: packet, From: net.UDPAddrFromAddrPort(from), Timestamp: now}
		select {
		case t.packets <- p:
		case <-t.ctx.Done():
			return
		}
	}
}

// unseal returns a copy of what was sent.
func (t *transport) unseal(b []byte) (packet []byte, ok bool) {
	if t.sealed != nil {
		if packet, ok := t.sealed.Open(b); ok || !t.open {
			return packet, ok
		}
	}
	return bytes.Clone(b), true
}

// handleStream gives an accepted connection to memberlist, which closes it.
func (t *transport) handleStream(conn net.Conn) {
	select {
	case t.slots <- struct{}{}:
	default:
		_ = conn.Close() // the other side tries again at its next round
		return
	}
	c := &stream{Conn: conn, release: func() { <-t.slots }}
	select {
	case t.streams <- c:
	case <-t.ctx.Done():
		_ = c.Close()
	}
}

// stream frees its slot when it is closed.
type stream struct {
	net.Conn
	once    sync.Once
	release func()
}

func (s *stream) Close() error {
	s.once.Do(s.release)
	return s.Conn.Close()
}

// FinalAdvertiseAddr is part of memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise.Addr().AsSlice(), int(t.advertise.Port()), nil
}

func (t *transport) shuns(addr string) bool {
	until, ok := t.shunned.Load(addr)
	return ok && time.Now().Before(until.(time.Time))
}

// WriteTo is part of memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	if t.shuns(addr) {
		return time.Now(), nil // as if the packet were lost
	}
	var packets [][]byte
	if t.sealed != nil {
		packets = t.sealed.Seal(b)
	}
	if t.sealed == nil || t.open {
		packets = append(packets, b)
	}
	for _, p := range packets {
		if _, werr := t.conn.WriteToUDPAddrPort(p, to); werr != nil {
			err = werr
		}
	}
	return time.Now(), err
}

// PacketCh is part of memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// DialTimeout is part of memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if t.shuns(addr) {
		return nil, fmt.Errorf("gossip: %s belongs to another cluster", addr)
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	conn, err := t.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if _, err := conn.Write(wire.AppendPreamble(nil, wire.RoleGossip)); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("gossip: preamble to %s: %w", addr, err)
	}
	return conn, nil
}

// StreamCh is part of memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown is part of memberlist.Transport.
func (t *transport) Shutdown() error {
	t.cancel()
	err := t.conn.Close()
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	t.reader.Wait()
	return err
}
