package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"
)

const (
	seekWaitMin = 250 * time.Millisecond
	seekWaitMax = 10 * time.Second
	// seekAfter is when addresses that are all members are looked at again.
	seekAfter = 2 * time.Second
	// joinAddrsMax bounds what one name to join may resolve to.
	joinAddrsMax  = 32
	lookupTimeout = 5 * time.Second
)

// seek contacts the addresses in join that are no alive member's, for ever: two
// halves of a cluster that lost sight of each other for long meet again only so.
func (g *Gossip) seek(join []string) {
	if len(join) == 0 {
		return
	}
	wait := seekWaitMin
	for {
		missing := g.missing(join)
		var contacts sync.WaitGroup // in parallel: an address that is down takes seconds
		for _, addr := range missing {
			contacts.Go(func() { g.contact(addr) })
		}
		contacts.Wait()
		pause := seekAfter
		if len(missing) > 0 {
			pause, wait = wait, min(2*wait, seekWaitMax)
		} else {
			wait = seekWaitMin
		}
		select {
		case <-time.After(pause):
		case <-g.ctx.Done():
			return
		}
	}
}

// missing returns the addresses to join, resolved, that belong neither to this
// member nor to an alive one.
func (g *Gossip) missing(join []string) []string {
	known := map[string]bool{g.advertise.String(): true, g.transport.conn.LocalAddr().String(): true}
	for _, m := range g.Members() {
		if m.Alive {
			known[m.gossipAddr] = true
			known[m.Meta.Addr] = true
		}
	}
	var missing []string
	for _, name := range join {
		if known[name] {
			continue
		}
		addrs, err := g.resolve(g.ctx, name)
		if err != nil {
			g.log.warn("cannot resolve join address", "addr", name, "err", err)
			continue
		}
		missing = append(missing, unknownAddrs(addrs, known, g.alone())...)
	}
	return missing
}

// unknownAddrs selects the addresses of one name that are worth contacting. Knowing some of
// them is not enough: the others may be the far side of a partition. But once members were
// found in one IP family, addresses of the other are taken for the same hosts again.
func unknownAddrs(addrs []netip.AddrPort, known map[string]bool, alone bool) (unknown []string) {
	familyKnown := map[bool]bool{}
	for _, a := range addrs {
		if known[a.String()] {
			familyKnown[a.Addr().Is4()] = true
		}
	}
	for _, a := range addrs {
		if !known[a.String()] && (alone || len(familyKnown) == 0 || familyKnown[a.Addr().Is4()]) {
			unknown = append(unknown, a.String())
		}
	}
	return unknown
}

// alone tells whether no other member is alive.
func (g *Gossip) alone() bool {
	for _, m := range g.Members() {
		if m.Alive && m.Name != g.name {
			return false
		}
	}
	return true
}

// contact exchanges what both sides know with the member at addr.
func (g *Gossip) contact(addr string) {
	if addr == g.advertise.String() {
		return
	}
	if _, err := g.list.Join([]string{addr}); err != nil && g.ctx.Err() == nil {
		if one := errors.Unwrap(err); one != nil {
			err = one // memberlist gives a list of one, laid out over several lines
		}
		g.log.say(slog.LevelInfo, "cannot reach join address; retrying", "addr", addr, "err", err)
	}
}

// resolve looks up host:port. An address resolves to itself.
func resolve(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	if ap, err := netip.ParseAddrPort(addr); err == nil {
		return []netip.AddrPort{unmap(ap)}, nil
	}
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("address %s: invalid port %q", addr, portText)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	var addrs []netip.AddrPort
	for _, ip := range ips[:min(len(ips), joinAddrsMax)] {
		addrs = append(addrs, unmap(netip.AddrPortFrom(ip, uint16(port))))
	}
	return addrs, nil
}

func unmap(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}
