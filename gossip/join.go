package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	seekWaitMin = 250 * time.Millisecond
	seekWaitMax = 10 * time.Second
	// seekAfter is the polling interval while all join addresses belong to live members.
	seekAfter = 2 * time.Second
	// joinAddrsMax is the maximum number of addresses used for one host name.
	joinAddrsMax  = 32
	lookupTimeout = 5 * time.Second
)

// seek keeps contacting the join addresses and peers that do not belong to a live member. It
// runs until Close, because nothing else reunites a cluster after a long partition.
func (g *Gossip) seek(join []string, peers func() []string) {
	if peers == nil {
		peers = func() []string { return nil }
	}
	wait := seekWaitMin
	for {
		addrs := slices.Concat(join, peers())
		slices.Sort(addrs)
		missing := g.missing(slices.Compact(addrs))
		var contacts sync.WaitGroup // the addresses are contacted in parallel, since an unreachable one takes seconds to fail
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

// missing resolves the join addresses and returns those that belong to no live member.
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

// unknownAddrs selects which of a host name's addresses to contact. It selects unknown
// addresses even if others are known, because they may be on the other side of a partition.
// Dual-stack names are an exception: once members are found in one address family (IPv4 or
// IPv6), addresses in the other are assumed to belong to the same hosts.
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

func (g *Gossip) alone() bool {
	for _, m := range g.Members() {
		if m.Alive && m.Name != g.name {
			return false
		}
	}
	return true
}

// contact exchanges state with the member at addr.
func (g *Gossip) contact(addr string) {
	if addr == g.advertise.String() {
		return
	}
	if _, err := g.list.Join([]string{addr}); err != nil && g.ctx.Err() == nil {
		if one := errors.Unwrap(err); one != nil {
			err = one // unwrap the error from memberlist's multi-line error list
		}
		g.log.say(slog.LevelInfo, "cannot reach join address; retrying", "addr", addr, "err", err)
	}
}

// resolve looks up host:port. An IP address resolves to itself.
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
