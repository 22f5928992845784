package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/server/pipe"
	"github.com/syncsh/syncsh/internal/socket"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// clientsMax bounds client connections. filesReserved is the number of file descriptors
	// kept free for the log, snapshots, peers and gossip, because failing to open the next
	// log segment stops the node.
	clientsMax    = 12_000
	filesReserved = 96
	// unprovenMax bounds the unauthenticated connections in each of two queues,
	// fromAnywhere and fromMember. It is large because a client may open hundreds before it
	// writes to any. A connection that stalls in its handshake uses 33 KB.
	unprovenMax = 1024
	// streamersMax bounds the unauthenticated HTTP/2 connections. Each may have a hundred
	// rejected requests in flight and never read the responses.
	streamersMax = 64
)

// unprovenLimit and clientsLimit scale unprovenMax and clientsMax to the node's resources.
func unprovenLimit() int { return min(unprovenMax, max(FilesMax()-filesReserved, 8)/8) }

func (n *Node) clientsLimit() int {
	return max(4, min(clientsMax, n.connectionsMax(), FilesMax()-filesReserved-2*unprovenLimit()))
}

// Beyond usersLimit clients, the node rejects users and HTTP connections. The remaining
// slots are reserved, so that a user can't lock out administrators.
func (n *Node) usersLimit() int { return n.clientsLimit() - max(n.clientsLimit()/8, 1) }

// countClient takes a client slot, or returns false if the node has reached usersLimit. The
// caller frees the slot with n.clients.Add(-1).
func (n *Node) countClient() bool {
	if n.clients.Add(1) <= int64(n.usersLimit()) {
		return true
	}
	n.clients.Add(-1)
	n.refusedClients.Add(1)
	n.log.Warn("too many connections: accepting only health probes and administrators", "limit", n.usersLimit(), "open_files", FilesMax(), "memory_allows", n.connectionsMax())
	return false
}

// crowdedTicks (5 s) is how long the alarm too_many_clients outlasts its cause. It would otherwise flap
// as clients come and go at the limit.
const crowdedTicks = 250

// refusingClients describes the condition of the alarm too_many_clients, or returns "".
func (l *loop) refusingClients() string {
	if l.refusedClients.Load() > 0 && l.clients.Load() >= int64(l.usersLimit()) {
		l.crowdedUntil = l.ticks + crowdedTicks
	}
	if l.ticks >= l.crowdedUntil {
		return ""
	}
	return fmt.Sprintf("the node has %d clients, the maximum, and refuses new ones", l.usersLimit())
}

// admitClient takes a client slot for a native protocol connection; calling leave frees it.
// Administrators may also use reserved slots. If those are full, their oldest connection is
// evicted, since without a cluster key every client is an administrator.
func (n *Node) admitClient(c *caller) (leave func(), err error) {
	switch _, inProcess := c.socket.(pipe.End); {
	case inProcess: // takes no slot: it uses no file descriptor, and HTTP probes need it
		return func() {}, nil
	case n.countClient():
		return func() { n.clients.Add(-1) }, nil
	case c.user.Name != "" && !c.user.Rights.Allow(access.Need{Right: access.Admin}):
		return nil, fmt.Errorf("node %s has %d clients, the maximum for its memory and open file limit", n.cfg.Name, n.usersLimit())
	}
	entry := &caller{Conn: c.socket} // a separate entry, which stays queued after the handshake
	n.unproven.enter(entry, reserved, n.clientsLimit()-n.usersLimit())
	n.clients.Add(1)
	return func() {
		n.unproven.leave(entry)
		n.clients.Add(-1)
	}, nil
}

// unprovenLimitNow returns the current limit on unauthenticated connections. If the cluster
// has no key, such a connection uses only 5 KB and is probably a client, so free client
// slots raise the limit.
func (n *Node) unprovenLimitNow() int {
	limit := unprovenLimit()
	if n.keys() == nil {
		limit = max(limit, (n.clientsLimit()-int(n.clients.Load()))/2)
	}
	return limit
}

// unproven tracks connections that have not completed their handshake. They wait in bounded
// queues; adding to a full queue closes its oldest connection. Members have their own
// queue, so that other connections can't crowd them out.
type unproven struct {
	mu     sync.Mutex
	queues [4][]net.Conn // oldest first

	lastStreamer time.Time // when the newest HTTP/2 connection was added
}

// Indexes of unproven.queues.
const (
	fromAnywhere = iota
	fromMember   // from a member's address
	streamers    // HTTP/2 connections
	reserved     // authenticated administrators beyond usersLimit
)

func (u *unproven) enter(conn net.Conn, which, most int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.add(conn, which, most)
}

func (u *unproven) add(conn net.Conn, which, most int) {
	queue := &u.queues[which]
	if len(*queue) >= most {
		(*queue)[0].Close()
		*queue = slices.Delete(*queue, 0, 1)
	}
	*queue = append(*queue, conn)
}

// stream moves a connection to the HTTP/2 queue, and reports whether it did. If the queue
// is full, stream evicts the oldest connection, but only if the must argument is true or
// every queued connection has had time to log in.
func (u *unproven) stream(conn net.Conn, must bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !must && len(u.queues[streamers]) >= streamersMax && time.Since(u.lastStreamer) < helloTimeout {
		return false
	}
	u.remove(conn)
	u.add(conn, streamers, streamersMax)
	u.lastStreamer = time.Now()
	return true
}

// leave removes a connection from its queue. It may be called more than once.
func (u *unproven) leave(conn net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.remove(conn)
}

func (u *unproven) remove(conn net.Conn) {
	for i := range u.queues {
		if at := slices.Index(u.queues[i], conn); at >= 0 {
			u.queues[i] = slices.Delete(u.queues[i], at, at+1)
		}
	}
}

func (n *Node) accept() {
	if n.listener == nil {
		return
	}
	for {
		conn, err := n.listener.Accept()
		if err != nil {
			if n.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			n.log.Warn("failed to accept a connection", "err", err) // usually transient, such as running out of file descriptors
			time.Sleep(TickInterval)
			continue
		}
		conn = socket.Wrap(conn)
		queue := fromAnywhere
		if n.book.isOf(conn.RemoteAddr()) {
			queue = fromMember
		}
		n.unproven.enter(conn, queue, n.unprovenLimitNow())
		n.group.Go(func() { n.serve(conn, nil) })
	}
}

// serve authenticates a connection and serves it. For an in-process connection, the within
// argument supplies the user, and authentication is skipped.
func (n *Node) serve(conn net.Conn, within *access.User) {
	release := context.AfterFunc(n.ctx, func() { conn.Close() })
	given := false // the connection was handed off, and its new owner closes it
	defer func() {
		release()
		if !given {
			n.unproven.leave(conn)
			conn.Close()
		}
	}()
	conn.SetDeadline(time.Now().Add(helloTimeout)) // the next read reports any error
	role, err := wire.Role(0), error(nil)
	c := &caller{Conn: conn, socket: conn, known: func() { n.unproven.leave(conn) }}
	var leave func()
	if within == nil {
		c.Conn, c.user, leave, err = n.prove(conn)
	} else {
		c.user = *within
		leave, err = n.guard.enter(n, conn, c.user)
	}
	defer leave()
	if errors.Is(err, errWeb) {
		given = true
		return
	}
	if err == nil {
		role, err = wire.ReadPreamble(c)
	}
	if errors.Is(err, wire.ErrVersion) {
		refuse(c, wire.Refusal{Text: err.Error()})
	}
	if err != nil {
		n.log.Debug("connection refused", "from", conn.RemoteAddr(), "err", err)
		return
	}
	switch {
	case role == wire.RoleClient:
		err = n.serveClient(c)
	case c.user.Name != "":
		err = fmt.Errorf("user %s is not a cluster member", c.user.Name)
	case role == wire.RolePeer:
		err = n.servePeer(c)
	case role == wire.RoleGossip:
		select {
		case <-n.gossipStarted:
		default:
			return // gossip has not started yet; the other side will retry
		}
		if n.gossip == nil {
			return
		}
		conn.SetDeadline(time.Time{}) // memberlist sets its own deadline
		n.unproven.leave(conn)
		given = true // gossip closes it
		n.gossip.HandleStream(c.Conn)
		return
	}
	n.log.Debug("connection ended", "from", conn.RemoteAddr(), "role", string(rune(role)), "err", err)
}

// A caller is an accepted connection and the identity of its remote end.
type caller struct {
	net.Conn
	socket net.Conn    // the connection beneath TLS
	user   access.User // the user at login time; empty for a member or a client with the key, or if the cluster has no key
	known  func()      // called when the handshake is complete
}

// greeted marks the handshake as complete and clears its deadline.
func (c *caller) greeted() error {
	c.known()
	return c.SetDeadline(time.Time{})
}

// refuse tries to send the reason for closing the connection, ignoring errors.
func refuse(conn net.Conn, why wire.Refusal) {
	b, mark := wire.BeginFrame(nil)
	conn.SetWriteDeadline(time.Now().Add(time.Second))
	conn.Write(wire.EndFrame(wire.AppendRefuse(b, why), mark))
}
