package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/syncsh/syncsh/internal/gossipport"
	"github.com/syncsh/syncsh/internal/secure"
)

// ErrNoAnswer is returned by Ping when no response arrives.
var ErrNoAnswer = errors.New("gossip: no response")

// Ping probes the named member at addr and returns the round-trip time. It uses an
// ephemeral port and does not join the cluster. A member with a different key does not
// respond.
func Ping(ctx context.Context, name, addr string, keys secure.Keys, timeout time.Duration) (time.Duration, error) {
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return 0, fmt.Errorf("gossip: address %s: %w", addr, err)
	}
	port, err := gossipport.Towards(to)
	if err != nil {
		return 0, err
	}
	c := memberlist.DefaultLANConfig()
	c.Name = "ping-" + port.Addr().String()
	var sealed *secure.Packets
	if len(keys) > 0 {
		sealed = secure.NewPackets(keys)
	}
	c.Transport = newTransport(port, sealed, false, func(netip.Addr) {})
	c.BindPort, c.AdvertisePort = int(port.Addr().Port()), int(port.Addr().Port())
	c.ProbeTimeout = timeout
	c.ProbeInterval = 2 * timeout // how long memberlist waits for the response
	c.GossipInterval, c.PushPullInterval = 0, 0
	c.UDPBufferSize = 0 // leave no room in the packet to announce this node; the member would reject and log the announcement
	c.Logger = log.New(io.Discard, "", 0)
	list, err := memberlist.Create(c)
	if err != nil {
		_ = port.Close()
		return 0, fmt.Errorf("gossip: %w", err)
	}
	defer list.Shutdown()
	type answer struct {
		trip time.Duration
		err  error
	}
	answered := make(chan answer, 1)
	go func() {
		trip, err := list.Ping(name, to)
		answered <- answer{trip, err}
	}()
	select {
	case a := <-answered:
		if _, ok := errors.AsType[memberlist.NoPingResponseError](a.err); ok {
			return 0, ErrNoAnswer
		}
		// memberlist starts its timer after sending, so the duration can be negative.
		return max(a.trip, 0), a.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}
