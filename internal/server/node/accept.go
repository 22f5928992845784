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
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// clientsMax bounds connections of clients, filesReserved what they and unproven ones
	// leave of the process's files for the log, snapshots, peers and gossip: a log that
	// can't open its next segment ends the node.
	clientsMax    = 12_000
	filesReserved = 96
	// unprovenMax bounds connections that have not said or proven who they are, in each
	// of the first two queues. A program may open hundreds in a moment, and speak after that. One
	// that stops in the middle of its greeting takes 33 KB.
	unprovenMax = 1024
	// streamersMax bounds those of them that speak HTTP/2: each may have a hundred requests
	// under way that are refused, and take nothing of the answers.
	streamersMax = 64
)

// unprovenLimit is how many unproven connections there may be in each of the first two
// queues, and clientsLimit how many clients.
func unprovenLimit() int { return min(unprovenMax, max(FilesMax()-filesReserved, 8)/8) }

func (n *Node) clientsLimit() int {
	return max(4, min(clientsMax, n.connectionsMax(), FilesMax()-filesReserved-2*unprovenLimit()))
}

// usersLimit is the number of clients at which users and HTTP are refused. The rest is reserved for
// administrators: else one user could keep out the one who wants to remove it.
func (n *Node) usersLimit() int { return n.clientsLimit() - max(n.clientsLimit()/8, 1) }

// countClient counts a connection unless the node is at usersLimit. n.clients.Add(-1) undoes that.
func (n *Node) countClient() bool {
	if n.clients.Add(1) <= int64(n.usersLimit()) {
		return true
	}
	n.clients.Add(-1)
	n.log.Warn("too many connections: only probes and administrators get in", "limit", n.usersLimit(), "open_files", FilesMax(), "memory_allows", n.connectionsMax())
	return false
}

// admitClient counts a connection of the native protocol until leave is called. If the reserve
// is full too, an administrator takes the place of the oldest in it: without a key, everybody is one.
func (n *Node) admitClient(c *caller) (leave func(), err error) {
	switch _, inProcess := c.socket.(pipeEnd); {
	case inProcess: // takes no file, and HTTP needs one for its probes
		return func() {}, nil
	case n.countClient():
		return func() { n.clients.Add(-1) }, nil
	case c.user.Name != "" && !c.user.Rights.Allow(access.Need{Right: access.Admin}):
		return nil, fmt.Errorf("node %s has %d clients, the most that its memory and open file limit allow", n.cfg.Name, n.usersLimit())
	}
	entry := &caller{Conn: c.socket} // stays in its queue when the socket is greeted
	n.unproven.enter(entry, reserved, n.clientsLimit()-n.usersLimit())
	n.clients.Add(1)
	return func() {
		n.unproven.leave(entry)
		n.clients.Add(-1)
	}, nil
}

// unprovenLimitNow may be higher than unprovenLimit while the cluster has no key. Then an unproven
// connection takes 5 KB and may be a client's, so they also get what clients leave.
func (n *Node) unprovenLimitNow() int {
	limit := unprovenLimit()
	if n.keys() == nil {
		limit = max(limit, (n.clientsLimit()-int(n.clients.Load()))/2)
	}
	return limit
}

// unproven are connections that have not said or proven yet who they are. They wait in
// queues of limited length; one that comes to a full queue closes the oldest in it.
// Members have a queue of their own: they get in however many others wait.
type unproven struct {
	mu     sync.Mutex
	queues [4][]net.Conn // the oldest first

	lastStreamer time.Time // when the newest of the streamers came
}

// The queues of unproven connections.
const (
	fromAnywhere = iota
	fromMember   // from the address of one
	streamers    // they speak HTTP/2
	reserved     // administrators beyond usersLimit, who are known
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

// stream moves a connection to those that speak HTTP/2. If they are too many it refuses,
// unless it must or all have had time to log in: then it closes the oldest.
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

// leave forgets a connection, also if it has left before.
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

// accept takes connections on the service port.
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
			n.log.Warn("accept", "err", err) // out of file descriptors, for example: they come back
			time.Sleep(TickInterval)
			continue
		}
		queue := fromAnywhere
		if n.book.isOf(conn.RemoteAddr()) {
			queue = fromMember
		}
		n.unproven.enter(conn, queue, n.unprovenLimitNow())
		n.group.Go(func() { n.serve(conn, nil) })
	}
}

// serve finds out who connects and speaks with them. A connection within the process
// has nothing to prove: it is one of the user within.
func (n *Node) serve(conn net.Conn, within *access.User) {
	release := context.AfterFunc(n.ctx, func() { conn.Close() })
	given := false // others go on with the connection, and close it
	defer func() {
		if release(); !given {
			n.unproven.leave(conn)
			conn.Close()
		}
	}()
	conn.SetDeadline(time.Now().Add(helloTimeout)) //nolint:errcheck // reading reports it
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
		err = fmt.Errorf("user %s is no member", c.user.Name)
	case role == wire.RolePeer:
		err = n.servePeer(c)
	case role == wire.RoleGossip:
		select {
		case <-n.gossipStarted:
		default:
			return // the other side tries again
		}
		if n.gossip == nil {
			return
		}
		conn.SetDeadline(time.Time{}) //nolint:errcheck // memberlist sets its own
		n.unproven.leave(conn)
		given = true // gossip closes it
		n.gossip.HandleStream(c.Conn)
		return
	}
	n.log.Debug("connection ended", "from", conn.RemoteAddr(), "role", string(rune(role)), "err", err)
}

// caller is the other side of a connection.
type caller struct {
	net.Conn
	socket net.Conn    // under the encryption
	user   access.User // as of the login; empty: a member, an administrator, or anybody while there is no key
	known  func()      // is called once the greeting is over
}

// greeted is called once the other side is known: it may take its time from now on.
func (c *caller) greeted() error {
	c.known()
	return c.SetDeadline(time.Time{})
}

// refuse tells the other side why the connection is closed. It is the last
// thing written, on a connection whose writer may be gone: errors don't matter.
func refuse(conn net.Conn, why wire.Refusal) {
	b, mark := wire.BeginFrame(nil)
	conn.SetWriteDeadline(time.Now().Add(time.Second))         //nolint:errcheck
	conn.Write(wire.EndFrame(wire.AppendRefuse(b, why), mark)) //nolint:errcheck
}
