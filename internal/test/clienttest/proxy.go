package clienttest

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
)

// A ResponseFault is a way in which the test's proxy interferes with a node's responses to clients.
type ResponseFault int32

const (
	PassResponses     ResponseFault = iota
	DelayResponses                  // hold responses back until the fault ends
	DropResponses                   // discard responses, and close the connection when the fault ends
	TruncateResponses               // truncate some responses, large ones more often
	DelayWatches                    // add watchLatency to the connections that have a watch
)

const watchLatency = 400 * time.Millisecond

// A Proxy sits in front of a node and injects faults into the node's responses to clients. It
// listens on the address that the node advertises, so clients can't bypass it. Traffic between
// nodes is forwarded unchanged, unless the node is isolated. Client connections have some added latency even when no fault is
// active.
type Proxy struct {
	node        string
	encrypted   bool // clients look like nodes, so the proxy treats them as such
	fault       atomic.Int32
	Isolated    atomic.Bool  // hold back the traffic on the connections that other nodes have dialed
	ClientConns atomic.Int64 // number of open client connections
	PeersOnly   atomic.Bool  // ignore encrypted connections, except from processes with peerMark

	mu     sync.Mutex
	random *rand.Rand
}

func StartProxy(t *testing.T, addr, node string, seed uint64, encrypted bool) *Proxy {
	p := &Proxy{node: node, encrypted: encrypted, random: rand.New(rand.NewPCG(seed, 0))}
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tcp.Close(); p.Set(PassResponses); p.Isolated.Store(false) })
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { udp.Close() })
	go func() {
		for front, err := tcp.Accept(); err == nil; front, err = tcp.Accept() {
			go p.serve(front)
		}
	}()
	// Forward incoming gossip packets (UDP) to the node. The reverse direction needs no forwarding,
	// because the node sends its replies straight to the other node's advertised address.
	go func() {
		to, _ := net.ResolveUDPAddr("udp", node)
		b := make([]byte, 1<<16)
		for n, _, err := udp.ReadFrom(b); err == nil; n, _, err = udp.ReadFrom(b) {
			udp.WriteTo(b[:n], to)
		}
	}()
	return p
}

func (p *Proxy) Set(f ResponseFault) { p.fault.Store(int32(f)) }

func (p *Proxy) has(f ResponseFault) bool { return p.fault.Load() == int32(f) }

func (p *Proxy) intN(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.random.IntN(n)
}

func (p *Proxy) serve(front net.Conn) {
	defer front.Close()
	back, err := net.Dial("tcp", p.node)
	if err != nil {
		return
	}
	defer back.Close()
	requests := bufio.NewReader(front)
	if p.PeersOnly.Load() && !hasPeerMark(requests) {
		back.Close()
		io.Copy(io.Discard, requests)
		return
	}
	head, _ := requests.Peek(len(wire.AppendPreamble(nil, wire.RoleClient)))
	role, err := wire.ReadPreamble(bytes.NewReader(head))
	if p.encrypted || (err == nil && role != wire.RoleClient) {
		go func() {
			io.Copy(peerWriter{p, back}, requests)
			back.Close()
		}()
		io.Copy(peerWriter{p, front}, back)
		return
	}
	var watches atomic.Bool
	go func() {
		forwardRequests(back, requests, &watches)
		back.Close()
	}()
	p.ClientConns.Add(1)
	defer p.ClientConns.Add(-1)
	latency := time.Duration(p.intN(40)) * time.Millisecond
	for b := make([]byte, 1<<20); ; {
		n, err := back.Read(b)
		if err != nil {
			return
		}
		time.Sleep(latency)
		if p.has(DelayWatches) && watches.Load() {
			time.Sleep(watchLatency)
		}
		dropped := p.has(DropResponses)
		for p.has(DelayResponses) || (dropped && p.has(DropResponses)) {
			time.Sleep(5 * time.Millisecond)
		}
		if dropped {
			return
		}
		if p.has(TruncateResponses) && ((n > 10_000 && p.intN(2) == 0) || p.intN(5) == 0) {
			front.Write(b[:p.intN(n)])
			return
		}
		front.Write(b[:n])
	}
}

// forwardRequests copies all that a client sends, in whichever protocol. It sets watches if that includes a watch.
func forwardRequests(to io.Writer, from io.Reader, watches *atomic.Bool) {
	forwarded := io.TeeReader(from, to)
	if _, err := wire.ReadPreamble(forwarded); err == nil {
		frames := wire.NewReader(forwarded, wire.FrameBytesMax)
		for frame, err := frames.Next(); err == nil; frame, err = frames.Next() {
			if request, err := wire.DecodeRequest(frame); err == nil && request.Op == wire.OpWatch {
				watches.Store(true)
			}
		}
	}
	io.Copy(to, from)
}

// PeerMark, in a node's environment, lets a proxy tell the node's encrypted connections from those of
// Go clients, which also come from loopback. Without AES instructions, its TLS hello lists ChaCha20 first.
const PeerMark = "GODEBUG=cpu.aes=off"

func hasPeerMark(requests *bufio.Reader) bool {
	// The first cipher suite follows the headers of the record and the handshake, the version, the random bytes,
	// the session id with its length, and the length of the list.
	const firstSuite = 5 + 4 + 2 + 32 + 1 + 32 + 2
	hello, err := requests.Peek(firstSuite + 2)
	return err == nil && binary.BigEndian.Uint16(hello[firstSuite:]) == tls.TLS_CHACHA20_POLY1305_SHA256
}

// A peerWriter blocks while its proxy's node is isolated.
type peerWriter struct {
	proxy *Proxy
	to    io.Writer
}

func (w peerWriter) Write(b []byte) (int, error) {
	for w.proxy.Isolated.Load() {
		time.Sleep(50 * time.Millisecond)
	}
	return w.to.Write(b)
}
