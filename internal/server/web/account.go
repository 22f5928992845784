package web

import (
	"cmp"
	"context"
	"net"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
)

// idleAccount is how long the client of a user who asks for nothing is kept.
const idleAccount = 10 * time.Minute

// account is what is kept of a user: one client for all requests but long batches.
type account struct {
	server *Server
	user   access.User
	client *client.Client

	// Guarded by server.mu:
	open int // requests
	idle *time.Timer
	bulk *client.Client // see bulkClient

	mu       sync.Mutex // of what follows
	deployed *deployed
}

func newAccount(s *Server, c *client.Client) *account {
	return &account{server: s, client: c}
}

// use finds or makes the account of a user, for one request.
func (s *Server) use(u access.User) (*account, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.users[u.Name]
	if a != nil && s.node != nil && u.Name != "" && !s.node.LoggedIn(a.user) { // another login of that name
		s.forget(a)
		a = nil
	}
	if a == nil {
		c, err := s.dialAs(u)
		if err != nil {
			return nil, err
		}
		a = newAccount(s, c)
		a.user = u
		s.users[u.Name] = a
	}
	if a.open++; a.idle != nil {
		a.idle.Stop()
		a.idle = nil
	}
	return a, nil
}

// dialAs connects a user within the process, which takes no longer than a few messages.
func (s *Server) dialAs(u access.User) (*client.Client, error) {
	return client.Dial(s.ctx, client.Config{Addrs: []string{s.node.Name()}, Name: "http " + u.Name, Dial: s.node.DialAs(u)})
}

// bulkClient returns the client for long batches. A session's calls run in order, so they
// get their own: the user's other requests do not wait for them.
func (a *account) bulkClient() *client.Client {
	s := a.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.bulk == nil && s.node != nil && s.users[a.user.Name] == a {
		a.bulk, _ = s.dialAs(a.user) // the shared client will do
	}
	return cmp.Or(a.bulk, a.client)
}

// release ends what use began.
func (a *account) release() {
	s := a.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.open--; a.open == 0 && s.node != nil {
		a.idle = time.AfterFunc(idleAccount, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if a.open == 0 && s.users[a.user.Name] == a {
				s.forget(a)
			}
		})
	}
}

// forget drops an account; s.mu is held.
func (s *Server) forget(a *account) {
	delete(s.users, a.user.Name)
	go a.client.Close() //nolint:errcheck // always nil; it waits for open calls
	if a.bulk != nil {
		go a.bulk.Close() //nolint:errcheck // as above
	}
}

// memberClient asks for the status of all members, as one of them.
func (s *Server) memberClient() (*client.Client, error) {
	return s.asMember(&s.members, "http status", s.node.DialMember)
}

// selfClient asks the local node and no other one, also when it does not answer.
func (s *Server) selfClient() (*client.Client, error) {
	return s.asMember(&s.self, "http self", func(ctx context.Context, _ string) (net.Conn, error) { return s.node.Dial(ctx) })
}

// asMember returns what is at c, or connects it.
func (s *Server) asMember(c **client.Client, name string, dial func(context.Context, string) (net.Conn, error)) (*client.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if *c == nil {
		connected, err := client.Dial(s.ctx, client.Config{Addrs: []string{s.node.Name()}, Name: name, Dial: dial})
		if err != nil {
			return nil, err
		}
		*c = connected
	}
	return *c, nil
}
