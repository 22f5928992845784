package watch

import (
	"math"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/wire"
)

// usersHost is a stub Host that only provides the list of users.
type usersHost struct {
	Host
	users access.Users
}

func (h usersHost) Users() access.Users { return h.users }

func TestEventsFollowPermissions(t *testing.T) {
	user := func(key, permission string) access.User {
		rights, err := access.ParseRights([]string{permission})
		if err != nil {
			t.Fatal(err)
		}
		return access.User{Name: "anna", Public: []byte(key), Rights: rights}
	}
	for _, c := range []struct {
		name, key, permission, topic string
		signals, allowed             bool
		want                         eventView
	}{
		{"a reader", "old", "read:queue", "put", false, true, wholeEvent},
		{"a reader that asks for signals", "old", "read:queue", "put", true, true, wholeEvent},
		{"a reader of another object", "old", "read:lock", "put", true, true, noEvents},
		{"methods only", "old", "call:queue.*", "put", false, false, noEvents},
		{"methods only, with signals", "old", "call:queue.take", "put", true, true, signalOnly},
		{"methods of another object", "old", "call:lock.*", "put", true, true, noEvents},
		{"signals of all topics", "old", "call:queue.*", "*", true, false, noEvents},
		{"a replaced secret", "new", "admin", "put", true, true, noEvents},
	} {
		opener, current := user("old", c.permission), user(c.key, c.permission)
		spec := wire.Watch{Topic: c.topic, Signals: c.signals}
		if allowed := opener.Rights.Allow(Need(spec)); allowed != c.allowed {
			t.Errorf("%s: allowed is %v", c.name, allowed)
		}
		hub := &Hub{host: usersHost{users: access.Users{"anna": current}}}
		w := &Watch{hub: hub, user: opener, login: opener.Login(), spec: spec}
		if got := w.eventView("queue", "queue"); got != c.want {
			t.Errorf("%s: the view is %d, want %d", c.name, got, c.want)
		}
	}
}

// unlimited is a Memory that has room for everything.
type unlimited struct{ Memory }

func (unlimited) Add(int64) int64 { return 0 }

// The watches of a group were opened at different times. After a while their heartbeats must
// coincide, and wake the group once. No watch may wait longer than its interval for one.
func TestHeartbeatsOfAGroupCoincide(t *testing.T) {
	h, g, start := &Hub{memory: unlimited{}, all: map[*Watch]bool{}}, NewGroup(), time.Now()
	for _, opened := range []time.Duration{0, 300 * time.Millisecond, 700 * time.Millisecond} {
		w := &Watch{hub: h, reported: start.Add(opened - time.Second), allowance: math.MaxInt}
		w.spec.HeartbeatMs, h.all[w] = 1000, true
		w.group, g.members[w] = g, false
	}
	rounds := 0
	for at := time.Duration(0); at < 10*time.Second; at += HeartbeatMin {
		h.runTask(func() {
			h.beat(start.Add(at))
			if len(g.wake) > 0 {
				t.Fatal("the group was woken before the task had ended")
			}
		})
		if len(g.wake) > 0 {
			<-g.wake
			rounds++
		}
		for w := range h.all {
			if start.Add(at).Sub(w.reported) >= time.Second || len(w.queue) > 1 {
				t.Fatalf("at %v, a watch has %d heartbeats, the last from %v", at, len(w.queue), w.reported.Sub(start))
			}
			w.queue, g.members[w], g.ready = nil, false, nil
		}
	}
	if rounds < 10 || rounds > 12 {
		t.Errorf("%d rounds in 10 s", rounds)
	}
}
