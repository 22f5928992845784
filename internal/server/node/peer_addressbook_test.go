package node

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/gossip"
	"github.com/syncsh/syncsh/raft"
)

// During a membership change (a Raft joint configuration), a member that is being removed still
// votes. Until the change is complete, the address book must keep that member's address and must
// not report the member as removed.
func TestOutgoingMemberIsReached(t *testing.T) {
	n := startNode(t, Config{Name: "solo", Single: true})
	await(t, n)
	addrBook := n.book
	one, three := raft.Member{ID: 1001, Addr: "a:1"}, raft.Member{ID: 1003, Addr: "c:1"}
	setConfig := func(c raft.Configuration) { addrBook.setConfig(c, c) }
	setConfig(raft.Configuration{Members: []raft.Member{one, three}})
	setConfig(raft.Configuration{Members: []raft.Member{one}, Outgoing: []raft.ID{1001, 1003}, Removed: []raft.ID{1003}})
	if addrBook.wasRemoved(1003) || addrBook.addr(1003) != "c:1" {
		t.Errorf("joint: removed %v, address %q", addrBook.wasRemoved(1003), addrBook.addr(1003))
	}
	setConfig(raft.Configuration{Members: []raft.Member{one}, Removed: []raft.ID{1003}})
	if !addrBook.wasRemoved(1003) {
		t.Error("not removed afterwards")
	}
	stop(t, n)
}

// During a membership change (a Raft joint configuration), committing a call also needs a majority
// of the old voters. The node must therefore report full disks if too few of the old voters have
// space, even if all the new voters do.
func TestFullDisksOfOutgoingVoters(t *testing.T) {
	n, _ := startTallyNode(t, Config{})
	voter := raft.Member{ID: n.id, Role: raft.Voter}
	joint := raft.Configuration{Members: []raft.Member{voter}, Outgoing: []raft.ID{n.id, 1002, 1003}, Removed: []raft.ID{1002, 1003}}
	onLoop(n, func(l *loop) {
		for full, want := range []string{"", "", "the disks of two, three are full"} {
			var others []gossip.Member
			for i, name := range []string{"two", "three"} {
				others = append(others, gossip.Member{Name: name, Meta: gossip.Meta{ID: raft.ID(1002 + i), Full: i < full}})
			}
			n.book.setGossip(others)
			if got := l.othersFull(joint); !strings.HasPrefix(got, want) || (want == "" && got != "") {
				t.Errorf("%d full disks: %q, want %q", full, got, want)
			}
		}
	})
}
