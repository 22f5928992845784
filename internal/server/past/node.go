package past

import (
	"context"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// Node answers from one moment of the past what a node would: for the Lua of a shell it
// is a cluster whose state nobody changes. Any goroutine may use it.
type Node struct {
	name    string
	version *luafsm.Version
	mu      sync.Mutex
	querier *luafsm.Querier
}

// NewNode returns a Node that answers from a version, which it keeps.
func NewNode(name string, v *luafsm.Version, print func(object, text string)) *Node {
	q := luafsm.NewQuerier()
	q.Clock, q.Print = v.Clock(), print
	return &Node{name: name, version: v, querier: q}
}

func refused(text string) error { return &command.Error{Code: command.CodeDenied, Message: text} }

// answer answers at once.
func (n *Node) answer(op wire.Op, payload []byte) (command.Result, error) {
	if op != wire.OpQuery {
		return command.Result{}, refused("this is the past, which nobody changes; .explain CALL shows what a call would have done")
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

// Do is part of shell.Cluster.
func (n *Node) Do(op wire.Op, _ wire.Mode, _ time.Duration, payload []byte, done func(command.Result, error)) {
	done(n.answer(op, payload))
}

// Exec is part of shell.Cluster.
func (n *Node) Exec(_ context.Context, op wire.Op, _ wire.Mode, payload []byte) (command.Result, error) {
	return n.answer(op, payload)
}

// Describe is part of deploy.Deployer.
func (n *Node) Describe(context.Context) (out command.Description, err error) {
	r, err := n.answer(wire.OpQuery, command.AppendDescribe(nil))
	if err != nil {
		return out, err
	}
	d := codec.NewDecoder(r.Values)
	if err = d.FixedArray(1); err == nil {
		out, err = command.DecodeDescription(&d)
	}
	return out, err
}

// Deploy is part of deploy.Deployer.
func (n *Node) Deploy(context.Context, []command.Script) ([]string, uint64, error) {
	return nil, 0, refused("this is the past, in which nothing is deployed; 'syncsh rehearse' tries scripts on it")
}

// Drop is refused.
func (n *Node) Drop(context.Context, string) error {
	return refused("this is the past, in which nothing is dropped")
}

// Use is refused.
func (n *Node) Use(context.Context, string) error {
	return refused("the past has no other nodes")
}

// NodeStatus says where in the past this is.
func (n *Node) NodeStatus(context.Context) (*client.NodeStatus, error) {
	v := n.version
	return &client.NodeStatus{Name: n.name, Role: "past", Leader: n.name, Applied: uint64(v.Index()), Digest: v.Digest().String(), DigestIndex: uint64(v.Index())}, nil
}

// Status is refused: the past has one state and no cluster.
func (n *Node) Status(context.Context) (*client.Status, error) {
	return nil, refused("the past has no cluster")
}

// Snapshot is refused.
func (n *Node) Snapshot(context.Context) (uint64, error) {
	return 0, refused("'syncsh at --backup' makes a file of the state of a moment")
}
