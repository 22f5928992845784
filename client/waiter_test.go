package client

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A client that waits for a lock, and has no permission to watch the lock's state, subscribes to
// signals instead. Signals are events without their values. The client queries the lock's owner
// after each signal, and calls acquire again only once it has been granted the lock.
func TestHoldWakesOnSignals(t *testing.T) {
	type subscriber struct {
		conn *wiretest.Conn
		id   uint64
	}
	var watcher atomic.Pointer[subscriber]
	var ownerQueries, acquires atomic.Uint64
	const otherOwners = 3 // number of times that the lock goes to another owner first
	c := dial(t, Config{Timeout: wiretest.Patience, Addrs: []string{startFakeNode(t, &wiretest.Node{}, nil, func(conn *wiretest.Conn, r wire.Request, b []byte) []byte {
		switch {
		case r.Op == wire.OpWatch:
			spec, _ := wire.DecodeWatch(r.Payload)
			if spec.Topic != "acquired" || !spec.Signals {
				return answerCode(b, r, CodeDenied, "only methods")
			}
			// The client sends two watch requests. The first only asks for the topic's current
			// position, and the second subscribes from there. Remember the second.
			if spec.Start == wire.WatchAfterNumber {
				defer watcher.Store(&subscriber{conn, r.ID})
			}
			conn.Send(wire.AppendReply(nil, r.ID, command.AppendOK(nil, 7, wire.AppendReplay(nil, wire.Replay{Live: true}))))
			return b
		case r.Op == wire.OpQuery:
			n := ownerQueries.Add(1)
			if n > otherOwners {
				return answerOK(b, r, "me")
			}
			for watcher.Load() == nil {
				time.Sleep(time.Millisecond)
			}
			event := wire.AppendEvent(nil, wire.Event{Seq: n, Object: "lock", Topic: "acquired", Values: codec.AppendArrayLen(nil, 0)})
			watcher.Load().conn.Send(wire.AppendEventFrame(nil, watcher.Load().id, event))
			return answerOK(b, r, "other")
		case bytes.Contains(r.Payload, []byte("release")):
			return answerOK(b, r, true)
		case bytes.Contains(r.Payload, []byte("acquire")) && acquires.Add(1) == 1:
			return answerOK(b, r, nil, "other")
		}
		return answerOK(b, r, 1)
	})}})
	if err := c.Hold(t.Context(), "lock", "door", HoldOptions{Owner: "me", TTL: time.Hour}, func(context.Context, int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if ownerQueries.Load() != otherOwners+1 || acquires.Load() != 2 {
		t.Errorf("%d queries and %d attempts, want %d and 2", ownerQueries.Load(), acquires.Load(), otherOwners+1)
	}
}
