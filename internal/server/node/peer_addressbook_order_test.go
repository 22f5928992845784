package node

import (
	"testing"

	"github.com/syncsh/syncsh/gossip"
)

// A member restarts at a new address, which only its connection reports: gossip doesn't get through.
// The address that gossip remembers counts only while gossip considers the member alive.
func TestDeadGossipAddressGivesWay(t *testing.T) {
	for alive, want := range map[bool]string{true: "old:1", false: "new:1"} {
		b := newBook()
		b.setGossip([]gossip.Member{{Name: "n2", Alive: alive, Meta: gossip.Meta{ID: 2, Addr: "old:1"}}})
		b.heard(2, "n2", "new:1")
		if got := b.addr(2); got != want {
			t.Errorf("alive is %v: got the address %q, want %q", alive, got, want)
		}
	}
}
