package play

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/sim/lab"
	"github.com/syncsh/syncsh/internal/sim/spec"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

const (
	// moveMax is how long the world is moved for one request: another one may wait, as
	// a click on a node.
	moveMax = 40 * time.Millisecond
	// messagesMax bounds the messages that are kept until the page asks for them.
	messagesMax = 400
	// stateBytesMax bounds the text of an object's state.
	stateBytesMax = 300
	// settle is how long a new world runs before it is shown: all nodes know what was
	// deployed by then.
	settle = 300 * time.Millisecond
)

// errEnded is the answer of a game that is over.
var errEnded = errors.New("this cluster is no more")

// game is a cluster with a prompt. The goroutine of the prompt's session owns the
// world: it asks for steps of it while tasks wait, and what others want to do with the
// world they hand to it.
type game struct {
	*lab.World
	*logs
	prompt *Prompt
	client *lab.Client
	orders chan func()
	ctx    context.Context
	cancel context.CancelFunc

	// The rest belongs to the owner.
	until    time.Duration // the world is moved up to here
	deadline time.Time     // or up to here by the real clock
	moved    func()        // called then; nil: the world stands still
	messages []lab.Message
	described
}

// described is what the objects were when a node had applied so much.
type described struct {
	at     raft.Index
	result command.Result
}

// newGame starts a cluster and deploys scripts to it.
func newGame(nodes int, seed uint64, scripts []command.Script, memo *luafsm.Memo) (*game, error) {
	g := &game{orders: make(chan func())}
	names := make([]string, nodes)
	for i := range names {
		names[i] = fmt.Sprintf("n%d", i+1)
	}
	g.logs = newLogs(names)
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.World = lab.New(lab.Config{Seed: seed, Nodes: nodes, Memo: memo, View: g, Print: func(text string) { g.prompt.add(LineOut, text) }})
	g.client = g.NewClient("you")
	if _, err := g.client.Exec(g.ctx, wire.OpDeploy, wire.Linearizable, command.AppendDeploy(nil, 0, 0, scripts)); err != nil {
		return nil, &deploy.Error{Err: err, Scripts: scripts}
	}
	for end := g.Elapsed() + settle; g.StepBy(end); {
	}
	g.messages = nil
	g.prompt = NewPrompt(connection{spec.Connection{Client: g.client}, g}, shell.Config{}, world{g})
	if err := g.prompt.session.Refresh(g.ctx); err != nil {
		return nil, err
	}
	// The session asks for steps only while a task waits.
	go g.prompt.session.Task(g.ctx, func(*lua.LState) error { return g.prompt.session.Wait(func(func()) {}) }) //nolint:errcheck // it ends with the game
	return g, nil
}

func (g *game) close() {
	g.cancel()
	g.prompt.Close()
}

// Sent implements lab.View.
func (g *game) Sent(m lab.Message) {
	if len(g.messages) < messagesMax {
		g.messages = append(g.messages, m)
	}
}

// world is the game as the session sees it.
type world struct{ *game }

func (w world) After(d time.Duration, f func()) (stop func()) { return w.World.After(d, f).Stop }

// Step moves the world as far as the page wants, and waits for orders.
func (w world) Step() bool {
	g := w.game
	if g.moved != nil {
		if time.Now().Before(g.deadline) && g.StepBy(g.until) {
			return true
		}
		moved := g.moved
		g.moved = nil
		moved()
	}
	select {
	case order := <-g.orders:
		order()
	case <-g.ctx.Done():
		return false
	}
	return true // what the order was about comes first
}

// do has the owner do something with the world, and waits for its end.
func (g *game) do(ctx context.Context, f func()) error {
	done := make(chan struct{})
	return g.wait(ctx, done, func() { f(); close(done) })
}

// wait has the owner begin something, and waits until it is done.
func (g *game) wait(ctx context.Context, done <-chan struct{}, begin func()) error {
	select {
	case g.orders <- begin:
	case <-ctx.Done():
		return ctx.Err()
	case <-g.ctx.Done():
		return errEnded
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-g.ctx.Done():
		return errEnded
	}
}

// move lets time pass; then picture is called by the owner.
func (g *game) move(ctx context.Context, by time.Duration, picture func()) error {
	done := make(chan struct{})
	return g.wait(ctx, done, func() {
		g.until, g.deadline = g.Elapsed()+by, time.Now().Add(moveMax)
		g.moved = func() { picture(); close(done) }
	})
}

// best is the node that has applied most.
func (g *game) best() (node string, applied raft.Index) {
	for _, n := range g.Look() {
		if n.Up && (node == "" || n.Applied > applied) {
			node, applied = n.Name, n.Applied
		}
	}
	return node, applied
}

// describe says what objects there are. It needs no message: those on the page are of
// what people do.
func (g *game) describe() (command.Result, error) {
	node, applied := g.best()
	if node != "" && g.described.at != applied {
		r, err := g.Ask(node, command.AppendDescribe(nil))
		if err != nil {
			return r, err
		}
		g.described = described{applied, r}
	}
	return g.described.result, nil
}

// connection is the client of the prompt. What the shell only wants to know it is told
// at once.
type connection struct {
	spec.Connection
	g *game
}

// Do is of shell.Cluster.
func (c connection) Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	if op == wire.OpQuery && slices.Equal(payload, command.AppendDescribe(nil)) {
		done(c.g.describe())
		return
	}
	c.Connection.Do(op, mode, timeout, payload, done)
}

// Exec is of shell.Cluster, for other goroutines than the owner's.
func (c connection) Exec(ctx context.Context, op wire.Op, mode wire.Mode, payload []byte) (r command.Result, err error) {
	done := make(chan struct{})
	werr := c.g.wait(ctx, done, func() {
		if op == wire.OpQuery {
			node, _ := c.g.best()
			r, err = c.g.Ask(node, payload)
			close(done)
			return
		}
		c.Connection.Do(op, mode, 0, payload, func(got command.Result, failed error) {
			r, err = got, failed
			close(done)
		})
	})
	if werr != nil {
		return command.Result{}, werr
	}
	return r, err
}

// Describe is of deploy.Deployer.
func (c connection) Describe(ctx context.Context) (d command.Description, err error) {
	r, err := c.Exec(ctx, wire.OpQuery, wire.Linearizable, command.AppendDescribe(nil))
	if err != nil {
		return d, err
	}
	decoder := codec.NewDecoder(r.Values)
	if err := decoder.FixedArray(1); err != nil {
		return d, err
	}
	return command.DecodeDescription(&decoder)
}

// Deploy is of deploy.Deployer.
func (c connection) Deploy(ctx context.Context, scripts []command.Script) (report []string, index uint64, err error) {
	r, err := c.Exec(ctx, wire.OpDeploy, wire.Linearizable, command.AppendDeploy(nil, 0, 0, scripts))
	if err != nil {
		return nil, 0, err
	}
	values, err := client.DecodeValues(r.Values)
	for _, v := range values {
		report = append(report, fmt.Sprint(v))
	}
	return report, r.Index, err
}
