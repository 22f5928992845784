package gossip

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// Bootstrap decides whether a node without data should bootstrap a cluster with other nodes
// or join an existing one. It performs no I/O: the caller passes in the gossip members and
// executes the Decision.
//
// The initial voters of a cluster are called its founding set. A set is identified by a
// hash of its nodes' IDs, names and addresses and a generation (an attempt number). It
// bootstraps only after all of its nodes have promised that hash. To avoid wasting
// promises, a node first publishes the set it sees (its view), and promises that set only
// once all of its nodes have published the same view.
//
// Two sets that share a node can never both bootstrap, however stale gossip is:
//
//   - A node makes at most one promise per generation, and stores it before publishing it.
//   - A node that has promised a set advances to a later generation only with proof that
//     the set can never be completed: one of its nodes is in a later generation, has
//     promised another set in the same generation, or belongs to another cluster.
//   - The first node to provide such proof had promised a different set or none.
//     Generations never decrease, so the set remains incomplete forever.
type Bootstrap struct {
	// ExpectName is how a Decision's Reason refers to Meta.Expect. The default is "--expect".
	ExpectName string

	state BootstrapState
	view  string // hash of the initial voters as this node sees them
}

// BootstrapState is the part of a Bootstrap that must survive restarts.
type BootstrapState struct {
	Generation uint32
	Promise    string             // 32 hex digits, or empty if there is no promise in this generation
	Config     raft.Configuration // the promised set of initial voters
}

// DecisionKind is the action that a Decision calls for.
type DecisionKind uint8

const (
	// Wait means that nothing can be done yet.
	Wait DecisionKind = iota + 1
	// Publish instructs the caller to persist State if Store is set, publish Generation,
	// View and Promise with SetMeta, and call Decide again immediately.
	Publish
	// Found instructs the caller to bootstrap the cluster by writing Decision.Config as the
	// first log entry. All initial voters write the same entry.
	Found
	// Join instructs the caller to ask the members of Decision.Cluster to add this node.
	Join
)

// A Decision is a node's next step. Kind determines which of the other fields are set.
type Decision struct {
	Kind    DecisionKind
	Reason  string             // for Wait: a human-readable explanation
	Store   bool               // for Publish: State has changed since it was last stored
	State   BootstrapState     // for Publish: the generation and promise to publish
	View    string             // for Publish: hash of the initial voters as this node sees them
	Cluster string             // for Found and Join: the cluster ID as 32 hex digits
	Config  raft.Configuration // for Found: the initial configuration
}

// NewBootstrap resumes from a stored state. Pass the zero BootstrapState for a new data
// directory.
func NewBootstrap(s BootstrapState) *Bootstrap { return &Bootstrap{state: s, view: s.Promise} }

// Decide returns the next step for a node without data. Call it with the node's own
// metadata and the gossip members whenever either changes.
func (b *Bootstrap) Decide(name string, self Meta, members []Member) Decision {
	others, doubles := others(self, members)
	if doubles != "" {
		return wait("%s have the same id: one data directory is a copy of the other", doubles)
	}
	if b.state.Promise != "" {
		return b.decidePromised(self, others)
	}
	if d, ok := join(others); ok {
		return d
	}
	if self.Observer {
		return wait("no cluster to join (nodes seen: %s)", names(others))
	}
	if self.Expect <= 0 {
		return wait("no cluster to join (nodes seen: %s); to bootstrap a cluster, set %s to the number of nodes", names(others), cmp.Or(b.ExpectName, "--expect"))
	}
	return b.decideOpen(self, Member{Name: name, Meta: self, Alive: true}, others)
}

// decideOpen returns the next step for a node that has not yet made a promise in its
// current generation. See Bootstrap for the protocol.
func (b *Bootstrap) decideOpen(self Meta, me Member, others []Member) Decision {
	set := []Member{me}
	var mismatched []Member
	for _, m := range others {
		switch {
		case !m.Alive || m.Meta.Cluster != "" || m.Meta.HasData || m.Meta.Observer:
		case m.Meta.Expect == self.Expect:
			set = append(set, m)
		default:
			mismatched = append(mismatched, m)
		}
	}
	slices.SortFunc(set, func(a, b Member) int { return cmp.Compare(a.Meta.ID, b.Meta.ID) })
	if len(set) < self.Expect {
		b.view = ""
		if d, ok := b.publish(self); ok {
			return d
		}
		hint := ""
		if len(mismatched) > 0 {
			hint = fmt.Sprintf(" (not counted, because %s differs: %s)", cmp.Or(b.ExpectName, "--expect"), names(mismatched))
		}
		return wait("waiting for %d nodes, found %d: %s%s", self.Expect, len(set), names(set), hint)
	}
	rest := set[self.Expect:]
	set = set[:self.Expect]
	if slices.ContainsFunc(rest, func(m Member) bool { return m.Meta.ID == self.ID }) {
		// This node is not an initial voter, but a voter may have promised an earlier set
		// that included it. Advancing to a later generation voids that promise.
		b.view = ""
		b.pass(set, self.ID)
		if d, ok := b.publish(self); ok {
			return d
		}
		return wait("waiting for %s to bootstrap the cluster", names(set))
	}
	b.meet(set, self.ID)
	config := configuration(set)
	b.view = setHash(b.state.Generation, config)
	if b.pass(set, self.ID) {
		b.view = setHash(b.state.Generation, config)
	}
	if d, ok := b.publish(self); ok {
		return d
	}
	for _, m := range set {
		if m.Meta.ID != self.ID && (m.Meta.Generation != b.state.Generation || m.Meta.View != b.view) {
			return wait("waiting for %s to see the same %d nodes: %s", m.Name, self.Expect, names(set))
		}
	}
	b.state.Promise, b.state.Config = b.view, config
	d, _ := b.publish(self)
	return d
}

// meet raises this node's generation to the highest one among the given members.
func (b *Bootstrap) meet(set []Member, self raft.ID) {
	for _, m := range set {
		if m.Meta.ID != self && m.Meta.Generation > b.state.Generation {
			b.state.Generation = m.Meta.Generation
		}
	}
}

// pass advances this node's generation past that of every given member that has promised a
// different set of initial voters. This voids those promises, so all nodes start over in
// the new generation. It reports whether the generation changed.
func (b *Bootstrap) pass(set []Member, self raft.ID) bool {
	moved := false
	for _, m := range set {
		other := m.Meta.ID != self && m.Meta.Promise != "" && m.Meta.Promise != b.view
		if other && m.Meta.Generation >= b.state.Generation && m.Meta.Generation < math.MaxUint32 {
			b.state.Generation = m.Meta.Generation + 1
			moved = true
		}
	}
	return moved
}

// decidePromised returns the next step for a node that has promised a set of initial
// voters.
func (b *Bootstrap) decidePromised(self Meta, others []Member) Decision {
	if d, ok := b.publish(self); ok {
		return d
	}
	promised := b.state.Promise
	cluster := clusterID(promised)
	given := map[raft.ID]bool{self.ID: true}
	broken := false
	next := b.state.Generation
	for _, m := range others {
		if m.Meta.Cluster == cluster {
			// The cluster ID is published only after all initial voters have promised, so
			// it is safe to bootstrap.
			return Decision{Kind: Found, Cluster: cluster, Config: b.state.Config}
		}
		if !slices.ContainsFunc(b.state.Config.Members, func(c raft.Member) bool { return c.ID == m.Meta.ID }) {
			continue
		}
		switch {
		case m.Meta.Cluster != "":
			broken = true
		case m.Meta.Generation > b.state.Generation:
			broken = true
			next = max(next, m.Meta.Generation)
		case m.Meta.Generation == b.state.Generation && m.Meta.Promise == promised:
			given[m.Meta.ID] = true
		case m.Meta.Generation == b.state.Generation && m.Meta.Promise != "":
			broken = true
		}
	}
	if broken {
		if next == b.state.Generation {
			if next == math.MaxUint32 {
				return wait("too many attempts to bootstrap a cluster; start again with an empty data directory")
			}
			next++
		}
		b.state, b.view = BootstrapState{Generation: next}, ""
		d, _ := b.publish(self)
		return d
	}
	var missing []string
	for _, c := range b.state.Config.Members {
		if !given[c.ID] {
			missing = append(missing, c.Name)
		}
	}
	if len(missing) > 0 {
		return wait("agreed to bootstrap a cluster; waiting for %s to agree", strings.Join(missing, " "))
	}
	return Decision{Kind: Found, Cluster: cluster, Config: b.state.Config}
}

// publish returns a Publish decision if the node's published metadata is out of date.
func (b *Bootstrap) publish(self Meta) (Decision, bool) {
	if self.Generation == b.state.Generation && self.View == b.view && self.Promise == b.state.Promise {
		return Decision{}, false
	}
	// Other nodes rely on the generation as well as the promise, so both must be durable
	// before they are published.
	store := self.Generation != b.state.Generation || self.Promise != b.state.Promise
	return Decision{Kind: Publish, Store: store, State: b.state, View: b.view}, true
}

// join returns a Join decision if a live member belongs to a cluster, or a Wait decision if
// members of several clusters are visible.
func join(others []Member) (Decision, bool) {
	d := Decision{Kind: Join}
	for _, m := range others {
		if !m.Alive || m.Meta.Cluster == "" {
			continue
		}
		if d.Cluster != "" && d.Cluster != m.Meta.Cluster {
			return wait("cannot choose a cluster to join: found members of both %s and %s", d.Cluster, m.Meta.Cluster), true
		}
		d.Cluster = m.Meta.Cluster
	}
	return d, d.Cluster != ""
}

// others returns all members except this node, sorted by ID. If two live members share an
// ID, it returns their names instead. A dead member that shares its ID with a live one is
// omitted, because it is the same node under an earlier name.
func others(self Meta, members []Member) ([]Member, string) {
	list := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Meta.ID == self.ID })
	slices.SortStableFunc(list, func(a, b Member) int {
		if a.Meta.ID == b.Meta.ID && a.Alive != b.Alive {
			if a.Alive {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.Meta.ID, b.Meta.ID)
	})
	for i := 1; i < len(list); i++ {
		if list[i].Meta.ID == list[i-1].Meta.ID && list[i].Alive {
			return nil, names(list[i-1 : i+1])
		}
	}
	return slices.CompactFunc(list, func(a, b Member) bool { return a.Meta.ID == b.Meta.ID }), ""
}

func names(members []Member) string {
	if len(members) == 0 {
		return "none"
	}
	list := make([]string, len(members))
	for i, m := range members {
		list[i] = m.Name
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func wait(format string, args ...any) Decision {
	return Decision{Kind: Wait, Reason: fmt.Sprintf(format, args...)}
}

// configuration makes the given members voters. They must be sorted by ID.
func configuration(set []Member) raft.Configuration {
	var c raft.Configuration
	for _, m := range set {
		c.Members = append(c.Members, raft.Member{ID: m.Meta.ID, Role: raft.Voter, Name: m.Name, Addr: m.Meta.Addr})
	}
	return c
}

// setHash returns the hash that identifies a set of initial voters in a generation.
func setHash(generation uint32, c raft.Configuration) string {
	b := codec.AppendString(nil, "syncsh-founding-set")
	b = codec.AppendUint(b, uint64(generation))
	sum := sha256.Sum256(appendConfig(b, c))
	return hex.EncodeToString(sum[:hashBytes])
}

// clusterID derives the cluster ID from the hash of the initial voters. The result is
// random because the node IDs are random.
func clusterID(promise string) string {
	sum := sha256.Sum256([]byte("syncsh-cluster" + promise))
	return hex.EncodeToString(sum[:hashBytes])
}

func appendConfig(b []byte, c raft.Configuration) []byte {
	b = codec.AppendArrayLen(b, len(c.Members))
	for _, m := range c.Members {
		b = codec.AppendUint(codec.AppendArrayLen(b, 3), uint64(m.ID))
		b = codec.AppendString(codec.AppendString(b, m.Name), m.Addr)
	}
	return b
}

const stateVersion = 1

// Encode returns the encoding of s for storage.
func (s BootstrapState) Encode() []byte {
	b := codec.AppendUints(codec.AppendArrayLen(nil, 4), stateVersion, uint64(s.Generation))
	return appendConfig(codec.AppendString(b, s.Promise), s.Config)
}

// Check returns an error if the fields of s contradict each other, which means that the
// stored state is corrupt. The promise serves as the checksum of the other fields.
func (s BootstrapState) Check() error {
	if (s.Promise != "" || len(s.Config.Members) > 0) && s.Promise != setHash(s.Generation, s.Config) {
		return errors.New("the promise does not match the initial voters")
	}
	return nil
}

// DecodeState decodes the output of BootstrapState.Encode.
func DecodeState(b []byte) (BootstrapState, error) {
	r := codec.NewReader(b)
	r.Array(4)
	r.UintIn("version", stateVersion, stateVersion)
	s := BootstrapState{Generation: uint32(r.UintIn("generation", 0, math.MaxUint32)), Promise: r.String()}
	s.Config.Members = codec.List(&r, func(r *codec.Reader) raft.Member {
		r.Array(3)
		return raft.Member{ID: raft.ID(r.Uint()), Role: raft.Voter, Name: r.String(), Addr: r.String()}
	})
	if err := r.End(); err != nil {
		return BootstrapState{}, fmt.Errorf("gossip: stored bootstrap state: %w", err)
	}
	return s, nil
}
