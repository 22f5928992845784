package client

import (
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A node of release 0.3 lets a user with permissions for methods only watch nothing. A waiter
// then polls, however long its usual interval.
func TestWaiterPollsAtOlderNode(t *testing.T) {
	old := &wiretest.Node{Welcome: wire.Welcome{Version: wire.LiveSince - 1}}
	c := dial(t, Config{Addrs: []string{start(t, old, nil, func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
		if spec, _ := wire.DecodeWatch(r.Payload); spec.Signals {
			t.Error("the node was sent an option that it would reject")
		}
		return answerCode(b, r, CodeDenied, "only methods")
	})}})
	w := waiter{c: c, watch: WatchOptions{Object: "queue"}, topic: "ready", interval: time.Hour}
	attempts := 0
	if err := w.until(t.Context(), func() (bool, error) { attempts++; return attempts == 2, nil }); err != nil {
		t.Error(err)
	}
}
