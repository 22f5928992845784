package history

import (
	"context"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// A Node serves queries from a historical state. To the shell it looks like a read-only
// cluster. It is safe for concurrent use.
type Node struct {
	name    string
	version *luafsm.Version
	mu      sync.Mutex
	querier *luafsm.Querier
}

// NewNode returns a Node that serves queries from v. The Node keeps a reference to v.
func NewNode(name string, v *luafsm.Version, print func(object, text string)) *Node {
	q := luafsm.NewQuerier()
	q.Clock, q.Print = v.QueryClock(), print
	q.HasSpare = space.HasSpare
	return &Node{name: name, version: v, querier: q}
}

func refused(text string) error { return &command.Error{Code: command.CodeDenied, Message: text} }

// answer executes a query synchronously and rejects all other operations.
func (n *Node) answer(op wire.Op, payload []byte) (command.Result, error) {
	if op != wire.OpQuery {
		return command.Result{}, refused("historical state is read-only; .explain CALL shows what a call would have done")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	d := codec.NewDecoder(n.querier.Query(n.version, payload, nil))
	r, err := command.DecodeResult(&d)
	if err == nil {
		err = r.Err()
	}
	return r, err
}

// Do implements shell.Cluster.
func (n *Node) Do(op wire.Op, _ wire.Mode, _ time.Duration, payload []byte, done func(command.Result, error)) {
	done(n.answer(op, payload))
}

// Exec implements shell.Cluster.
func (n *Node) Exec(_ context.Context, op wire.Op, _ wire.Mode, payload []byte) (command.Result, error) {
	return n.answer(op, payload)
}

// StoppedAt implements shell.Stopped.
func (n *Node) StoppedAt() time.Time { return time.UnixMilli(n.version.QueryClock()) }

// Describe implements deploy.Deployer.
func (n *Node) Describe(context.Context) (out command.Description, err error) {
	r, err := n.answer(wire.OpQuery, command.AppendDescribe(nil))
	if err != nil {
		return out, err
	}
	return catalog.DecodeDescription(r)
}

// Deploy implements deploy.Deployer. Like Drop, Use, Status and Snapshot, it always fails.
func (n *Node) Deploy(context.Context, []command.Script) ([]string, uint64, error) {
	return nil, 0, refused("can't deploy to historical state; use 'syncsh rehearse' to try scripts against it")
}

func (n *Node) Drop(context.Context, string) error {
	return refused("can't drop an object: historical state is read-only")
}

func (n *Node) Use(context.Context, string) error {
	return refused("can't switch nodes while viewing historical state")
}

// NodeStatus returns the log index and digest of the historical state.
func (n *Node) NodeStatus(context.Context) (*client.NodeStatus, error) {
	v := n.version
	return &client.NodeStatus{Name: n.name, Role: "past", Leader: n.name, Applied: uint64(v.Index()), Digest: v.Digest().String(), DigestIndex: uint64(v.Index())}, nil
}

func (n *Node) Status(context.Context) (*client.Status, error) {
	return nil, refused("cluster status is not available for historical state")
}

func (n *Node) Snapshot(context.Context) (uint64, error) {
	return 0, refused("can't snapshot historical state; use 'syncsh at --backup' to save it to a file")
}
