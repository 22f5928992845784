package watch

import (
	"testing"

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
		spec := wire.Watch{Topic: c.topic, WatchOptions: wire.WatchOptions{Signals: c.signals}}
		if allowed := opener.Rights.Allow(Need(spec)); allowed != c.allowed {
			t.Errorf("%s: allowed is %v", c.name, allowed)
		}
		hub := &Hub{host: usersHost{users: access.Users{"anna": current}}}
		w := &Watch{hub: hub, user: opener, login: opener.Login(), spec: spec}
		if got := w.eventView("queue"); got != c.want {
			t.Errorf("%s: the view is %d, want %d", c.name, got, c.want)
		}
	}
}
