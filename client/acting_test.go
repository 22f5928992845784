package client

import (
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func echoName(_ *wiretest.Conn, r wire.Request, b []byte) []byte { return answerOK(b, r, r.As) }

func TestViewsShareTheConnection(t *testing.T) {
	n := &wiretest.Node{}
	c := dial(t, Config{Addrs: []string{startFakeNode(t, n, nil, echoName)}})
	c.As("closed").Close()
	var callers sync.WaitGroup
	for name, view := range map[string]*Client{"": c, "anna": c.As("anna"), "zoë": c.As("anna").As("zoë")} {
		callers.Go(func() {
			for range 50 {
				called, err := view.Call(t.Context(), "o", "m")
				read, _ := view.Reading(Stale).Query(t.Context(), "o", "m")
				if err != nil || len(read) != 1 || called[0] != name || read[0] != name {
					t.Errorf("as %q: %v, %v, %v", name, called, read, err)
				}
			}
		})
	}
	callers.Wait()
	if n.Accepted() != 1 {
		t.Errorf("%d connections", n.Accepted())
	}
}

// Client.As returns a view of the client that acts for a user. The view's requests must fail if the
// user's name is invalid. Sending them without the name would
// be wrong, because they would then run as the client's own login.
func TestViewNeverRunsAsTheLogin(t *testing.T) {
	for _, tc := range []struct {
		name, want string
	}{
		{"", "is empty"},
		{"a\nb", "control characters"},
		{strings.Repeat("a", 257), "the limit is 256"},
	} {
		n := &wiretest.Node{}
		c := dial(t, Config{Addrs: []string{startFakeNode(t, n, nil, func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
			if !strings.Contains(string(r.Payload), "plain") {
				t.Errorf("as %q, the node received %q", tc.name, r.Payload)
			}
			return answerOK(b, r)
		})}})
		view := c.As(tc.name)
		check := func(err error) {
			if CodeOf(err) != CodeBadArgument || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("as %q: %v", tc.name, err)
			}
		}
		// Start more calls than a session may have in flight (command.SessionWindow). They all wait
		// for the session to open, and each call must fail with the expected error.
		var calls sync.WaitGroup
		for range 2 * command.SessionWindow {
			calls.Add(1)
			view.Do(OpPropose, Linearizable, 0, command.AppendCall(nil, 0, 0, "o", "m", nil), func(_ Result, err error) {
				check(err)
				calls.Done()
			})
		}
		calls.Wait()
		_, err := view.Query(t.Context(), "o", "m")
		check(err)
		for _, err = range view.Watch(t.Context(), WatchOptions{Object: "o"}) {
			break
		}
		check(err)
		if _, err := c.Call(t.Context(), "o", "plain"); err != nil {
			t.Errorf("after the failed calls: %v", err)
		}
	}
}

func TestSetPermissionsNeverRemovesTheUser(t *testing.T) {
	c := dial(t, Config{Addrs: []string{startFakeNode(t, &wiretest.Node{}, nil, echoName)}})
	if err := c.SetPermissions(t.Context(), "anna"); CodeOf(err) != CodeBadArgument {
		t.Error(err)
	}
}
