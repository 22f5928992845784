package replica

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
)

// Members that have moved, including the leader, get their new addresses into every member's
// configuration, and then stop asking.
func TestNewAddressesAreLogged(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	for _, m := range c.members {
		m.r.cfg.Self.Addr = fmt.Sprintf("new:%d", m.id)
	}
	for range 20 {
		for _, m := range c.members {
			if me := m.r.JoinRequest(); me != nil && m != c.leader() {
				m.send(c.leader().id, wire.PeerMessage{Join: me})
			}
		}
		c.tickN(JoinTicks)
	}
	for _, m := range c.members {
		config := m.r.Committed()
		for _, listed := range config.Members {
			if want := fmt.Sprintf("new:%d", listed.ID); listed.Addr != want {
				t.Errorf("member %d has %q for member %d, want %q", m.id, listed.Addr, listed.ID, want)
			}
		}
		if m.r.JoinRequest() != nil || len(config.Voters()) != 3 {
			t.Errorf("member %d asks for %+v in the configuration {%v}", m.id, m.r.JoinRequest(), config)
		}
	}
}
