package node

import (
	"context"
	"net"
	"sync"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// Dial connects a client within the process.
func (n *Node) Dial(context.Context) (net.Conn, error) { return n.pipe(access.User{}) }

// pipe connects somebody within the process; a user without a name is a member. The node
// serves its end like a socket, with the same permissions and bounds.
func (n *Node) pipe(u access.User) (net.Conn, error) {
	if n.ctx.Err() != nil {
		return nil, net.ErrClosed
	}
	ours, theirs := newPipe()
	n.group.Go(func() { n.serve(ours, &u) })
	return localConn{theirs, n, u.Name == ""}, nil
}

// localConn is the client's end of a connection within the process. It implements wire.Local.
type localConn struct {
	pipeEnd
	node   *Node
	member bool // it has all permissions
}

// queriers serve ReadStale on its callers' goroutines.
type queriers struct{ sync.Pool }

// ReadStale implements wire.Local. It spares a stale read the way through the loop, the applier
// and the readers, if the state has not changed since the last one that took it.
func (c localConn) ReadStale(query []byte) (result []byte, ok bool) {
	if !c.member {
		return nil, false // permissions are checked on the way of requests
	}
	n, burst := c.node, [1]request{{req: wire.Request{Op: wire.OpQuery, Payload: query}}}
	if head, _ := burst[0].req.ReadHead(); head.Query != command.Query && head.Query != command.Get || n.ctx.Err() != nil {
		return nil, false
	}
	v := n.stale.current()
	if v == nil {
		return nil, false
	}
	defer v.Release()
	q, _ := n.queriers.Get().(*luafsm.Querier)
	if q == nil {
		q = &luafsm.Querier{Print: n.print, Failed: func(f luafsm.Failure) {
			if f.Result.Code != command.CodeBudget { // retried below
				n.callFailed(f)
			}
		}}
	}
	defer n.queriers.Put(q)
	var room [1]openCall
	calls := n.calls.arrive(room[:0], burst[:], n.calls.now())
	if result = q.Query(v, query, nil); resultCode(result) == command.CodeBudget {
		return nil, false // the readers have the budget for long queries, and can cancel them
	}
	for i := range calls {
		n.calls.end(&calls[i], result, n.calls.now())
	}
	return result, true
}
