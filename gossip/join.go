package gossip

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/sleep"
)

const (
	seekWaitMin = 250 * time.Millisecond
	seekWaitMax = 10 * time.Second
	// seekAfter is the polling interval while all join addresses belong to live members.
	seekAfter = 2 * time.Second
)

// seek keeps contacting the join addresses and peers that do not belong to a live member. It
// runs until Close, because nothing else reunites a cluster after a long partition.
func (g *Gossip) seek(cfg Config) {
	wait := seekWaitMin
	for {
		addrs := slices.Clone(cfg.Join)
		if cfg.Peers != nil {
			addrs = append(addrs, cfg.Peers()...)
		}
		slices.Sort(addrs)
		missing, silentMember := g.contactMissing(slices.Compact(addrs), cfg.HasMember)
		if g.seeking.Swap(silentMember) != silentMember {
			signal(g.changed)
		}
		pause := seekAfter
		if missing {
			// Nodes that retry in step could each keep reaching themselves through a round-robin balancer.
			pause = wait/2 + rand.N(wait/2)
			wait = min(2*wait, seekWaitMax)
		} else {
			wait = seekWaitMin
		}
		if !sleep.For(g.ctx, pause) {
			return
		}
	}
}

// Seeking reports whether Members may still lack a cluster at one of the join addresses. That is so
// until each address has responded or failed once, and while Config.HasMember holds for one that fails.
func (g *Gossip) Seeking() bool { return g.seeking.Load() }

// contactMissing contacts the addresses that belong to no live member. It reports whether there were
// any, and whether one that failed has a member all the same. It works on all of them in parallel,
// since a lookup or an unreachable address takes seconds to fail.
func (g *Gossip) contactMissing(names []string, hasMember func(context.Context, string) bool) (missing, silentMember bool) {
	known := g.knownAddrs()
	var contacted, silent atomic.Bool
	var all sync.WaitGroup
	contact := func(addr string) {
		contacted.Store(true)
		if !g.contact(addr) && hasMember != nil && hasMember(g.ctx, addr) {
			silent.Store(true)
		}
	}
	for _, name := range names {
		if known[name] {
			continue
		}
		all.Go(func() {
			addrs, err := g.network.Lookup(g.ctx, name)
			if err != nil && g.ctx.Err() == nil {
				g.log.warn("cannot resolve join address", "addr", name, "err", err)
			}
			for _, addr := range unknownAddrs(addrs, known, g.alone()) {
				all.Go(func() { contact(addr) })
			}
		})
	}
	all.Wait()
	return contacted.Load(), silent.Load()
}

// knownAddrs returns the addresses of this node and of the live members.
func (g *Gossip) knownAddrs() map[string]bool {
	known := map[string]bool{g.advertise.String(): true, g.transport.conn.LocalAddr().String(): true}
	for _, m := range g.Members() {
		if m.Alive {
			known[m.gossipAddr] = true
			known[m.Meta.Addr] = true
		}
	}
	return known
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

// contact exchanges state with the member at addr, and reports whether it responded.
func (g *Gossip) contact(addr string) bool {
	_, err := g.list.Join([]string{addr})
	if err != nil && g.ctx.Err() == nil {
		if one := errors.Unwrap(err); one != nil {
			err = one // unwrap the error from memberlist's multi-line error list
		}
		g.log.say(slog.LevelInfo, "cannot reach join address; retrying", "addr", addr, "err", err)
	}
	return err == nil
}
