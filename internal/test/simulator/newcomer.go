package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/gossip"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const (
	// gossipEvery is the mean interval at which a node fetches another's list of members.
	gossipEvery = 100 * time.Millisecond
	// deadAfter is how long gossip takes to declare a silent node dead.
	deadAfter = 2 * time.Second
)

// A newcomer is a node of the restarts scenario. It does what internal/server/node/start_join.go does,
// and implements virtual.Host.
type newcomer struct {
	*virtual.Process // nil until the node has a cluster
	r                *restarts
	name             string
	meta             gossip.Meta
	stopped          bool

	boot    *gossip.Bootstrap
	wanted  string // the cluster that the node is asking to join
	waits   string
	askedAt time.Duration
	rumors  map[string]rumor // by name

	// knows holds the members of all clusters that the node has heard of, for the check. It travels
	// beside the metadata, and owes nothing to it.
	knows, knewAtPromise map[raft.ID]bool
}

// A rumor is what gossip reports about a node.
type rumor struct {
	gossip.Member
	at      time.Duration // when the node itself said so
	members []raft.ID     // the members that it had heard of
}

func (r *restarts) start(name, addr string) {
	r.started++
	id := raft.ID(r.rng.IntN(1000)+1)*1000 + r.started // the order of IDs decides who bootstraps
	n := &newcomer{
		r: r, name: name, meta: gossip.Meta{ID: id, Addr: addr, Expect: r.expect},
		boot: gossip.NewBootstrap(gossip.BootstrapState{}), rumors: map[string]rumor{}, knows: map[raft.ID]bool{},
	}
	if i := slices.IndexFunc(r.running, func(o *newcomer) bool { return o.meta.Addr == addr }); i >= 0 {
		r.running[i] = n
	} else {
		r.running = append(r.running, n)
	}
	r.log("%v starts at %s", n, addr)
	n.gossip()
}

func (n *newcomer) String() string { return fmt.Sprintf("%s (%d)", n.name, n.meta.ID) }

func (n *newcomer) stop() {
	n.stopped = true
	if n.Process != nil {
		n.End()
	}
}

// gossip fetches the rumors of a random node, acts on them, and schedules the next round.
func (n *newcomer) gossip() {
	r := n.r
	if n.stopped {
		return
	}
	if other := pick(r.rng, r.running...); other != n && r.connected(n, other) {
		n.hear(other.rumor())
		for _, name := range slices.Sorted(maps.Keys(other.rumors)) {
			n.hear(other.rumors[name])
		}
	}
	if n.Process == nil {
		n.decide()
	}
	if r.Now-n.askedAt >= replica.JoinTicks*tickInterval {
		n.askedAt = r.Now
		n.askToJoin()
	}
	r.After(r.between(0, 2*gossipEvery), n.gossip)
}

// rumor returns what the node publishes about itself.
func (n *newcomer) rumor() rumor {
	if n.Process != nil {
		n.publishSeats()
	}
	return rumor{gossip.Member{Name: n.name, Meta: n.meta}, n.r.Now, slices.Collect(maps.Keys(n.knows))}
}

// publishSeats mirrors the node's method seats.
func (n *newcomer) publishSeats() {
	if members := slices.Concat(n.Configuration().Members, n.Committed().Members); len(members) > 0 {
		n.meta.Seats = ""
		clear(n.knows)
		for _, m := range members {
			n.meta.Seats = n.meta.Seats.Union(gossip.Seat(m.Name, m.Addr))
			n.knows[m.ID] = true
		}
	}
	n.meta.Seats = n.meta.Seats.Union(gossip.Seat(n.name, n.meta.Addr))
	n.knows[n.meta.ID] = true
}

// hear records a rumor, unless it is outdated or gossip would refuse it.
func (n *newcomer) hear(said rumor) {
	foreign := n.meta.Cluster != "" && said.Meta.Cluster != "" && said.Meta.Cluster != n.meta.Cluster
	if said.Name != n.name && !foreign && said.at > n.rumors[said.Name].at && n.r.Now-said.at < deadAfter {
		n.rumors[said.Name] = said
	}
}

// members returns the other nodes as this one sees them.
func (n *newcomer) members() (list []gossip.Member) {
	for _, name := range slices.Sorted(maps.Keys(n.rumors)) {
		m := n.rumors[name].Member
		m.Alive = n.r.Now-n.rumors[name].at < deadAfter
		list = append(list, m)
	}
	return list
}

// decide executes the node's next bootstrap decisions.
func (n *newcomer) decide() {
	for _, said := range n.rumors {
		for _, id := range said.members {
			n.knows[id] = true
		}
	}
	d := n.boot.Decide(n.name, n.meta, n.members())
	for ; d.Kind == gossip.Publish; d = n.boot.Decide(n.name, n.meta, n.members()) {
		if d.Meta.Promise != n.meta.Promise {
			n.knewAtPromise = maps.Clone(n.knows)
		}
		n.meta = d.Meta
	}
	if d.Reason != n.waits {
		n.waits = d.Reason
		n.r.log("%v: %s", n, d.Reason)
		if strings.Contains(d.Reason, "has no running member") {
			n.r.w.stats.Withheld++
		}
	}
	n.wanted = ""
	switch {
	case d.Kind == gossip.Found:
		n.r.checkBootstrap(n, d.Cluster)
		n.belong(d.Cluster, d.Config)
	case d.Kind == gossip.Join:
		n.belong(d.Cluster, raft.Configuration{})
	case d.Kind == gossip.Ask:
		n.wanted = d.Cluster
	}
}

// belong starts the node's replica in a cluster. founding is empty unless it bootstraps that cluster.
func (n *newcomer) belong(cluster string, founding raft.Configuration) {
	r := n.r
	r.log("%v belongs to cluster %.8s, and bootstraps {%v}", n, cluster, founding)
	n.meta.Cluster = cluster
	n.meta.HasData = true
	n.meta.Heard = ""
	core := replica.RaftConfig(0, false)
	core.ID, core.Seed = n.meta.ID, r.rng.Uint64()
	p, _, err := virtual.Start(&r.Time, n, virtual.Config{
		FS:       persist.NewMemFS(),
		Identity: persist.Identity{NodeID: n.meta.ID, Name: n.name, Cluster: cluster},
		Founding: founding, Durability: replica.Memory,
		Replica: replica.Config{Self: raft.Member{ID: n.meta.ID, Role: raft.Voter, Name: n.name, Addr: n.meta.Addr}, Raft: core, Seed: r.rng.Uint64()},
	})
	if err != nil {
		r.w.fail(startsAgain, "%v does not start: %v", n, err)
	}
	n.Process = p
}

func (n *newcomer) askToJoin() {
	me := &raft.Member{ID: n.meta.ID, Role: raft.Learner, Name: n.name, Addr: n.meta.Addr}
	if n.Process != nil {
		me = n.JoinRequest()
	}
	if me == nil {
		return
	}
	for _, m := range n.members() {
		if m.Alive && m.Meta.Cluster != "" {
			n.Send(m.Meta.ID, wire.PeerMessage{Join: me})
		}
	}
}

// peersCluster mirrors the node's method of that name.
func (n *newcomer) peersCluster() string {
	if n.Process != nil {
		return n.meta.Cluster
	}
	return n.wanted
}

// Send implements virtual.Host. A node that has no cluster joins on the first message from a member.
func (n *newcomer) Send(id raft.ID, msg wire.PeerMessage) bool {
	r := n.r
	to := n.r.node(id)
	cluster := n.peersCluster()
	if to == nil || cluster == "" || !r.connected(n, to) {
		return false
	}
	frame := wire.AppendPeer(nil, msg)
	r.After(time.Millisecond, func() {
		unreachable := to.stopped || to.peersCluster() != cluster
		if unreachable || msg.JoinRefused != nil || (msg.Join != nil && to.Process == nil) {
			return
		}
		if to.Process == nil {
			to.belong(cluster, raft.Configuration{})
		}
		msg, err := wire.DecodePeer(frame)
		if err != nil {
			r.w.fail(messagesAccepted, "%v can't read a frame of %v: %v", to, n, err)
		}
		msg.From = n.meta.ID
		to.Receive(msg)
	})
	return true
}

func (n *newcomer) Clocks() (wall int64, monotonic uint64) {
	return wallStart + n.r.Now.Milliseconds(), uint64(n.r.Now.Milliseconds())
}

func (n *newcomer) Takes(t virtual.Task) time.Duration {
	if t == virtual.Tick {
		return tickInterval
	}
	return 100 * time.Microsecond
}

func (n *newcomer) Output(*replica.Output) {}

func (n *newcomer) Fails(err error) { n.r.w.fail(messagesAccepted, "%v: %v", n, err) }
