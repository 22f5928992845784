package play

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/sim/lab"
	"github.com/syncsh/syncsh/internal/sim/spec"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

const (
	// moveMax limits the real time spent simulating per request, so that the page stays
	// responsive.
	moveMax = 40 * time.Millisecond
	// messagesMax limits the network messages buffered between polls.
	messagesMax = 400
	// stateBytesMax limits the displayed text of an object's state.
	stateBytesMax = 300
	// settle is how long a new cluster runs before it is shown, so that all nodes apply the
	// deploy.
	settle = 300 * time.Millisecond
)

// errEnded is returned after a game has been closed.
var errEnded = errors.New("this cluster has been stopped")

// A game is a simulated cluster with a prompt. The goroutine of the prompt's shell.Session
// owns the simulation and advances it while Lua code is waiting. Other goroutines send it
// functions to run through the orders channel.
type game struct {
	*lab.World
	*logs
	prompt *Prompt
	client *lab.Client
	orders chan func()
	ctx    context.Context
	cancel context.CancelFunc

	arrivals Arrivals // of the page that shows this game

	// Only the owning goroutine may access the remaining fields.
	until    time.Duration // virtual time at which to stop
	deadline time.Time     // real time at which to stop
	moved    func()        // called when either limit is reached; nil while paused
	messages []lab.Message
	described
}

// A described value caches the description of the objects as of an applied index.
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
	// The session steps the simulation only while a task is waiting, so keep one waiting.
	go g.prompt.session.Task(g.ctx, func(*lua.LState) error { return g.prompt.session.Wait(func(func()) {}) }) // returns when the game closes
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

// world adapts a game to shell.World.
type world struct{ *game }

func (w world) After(d time.Duration, f func()) (stop func()) { return w.World.After(d, f).Stop }

// Step advances the simulation. Once it reaches the requested time, Step waits for a
// function on the orders channel and runs it.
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
	return true // let the session react before time advances
}

// do runs f on the owning goroutine and waits for it to return.
func (g *game) do(ctx context.Context, f func()) error {
	done := make(chan struct{})
	return g.wait(ctx, done, func() { f(); close(done) })
}

// wait calls begin on the owning goroutine and blocks until the done channel is closed.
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

// move advances virtual time, then runs the picture callback on the owning goroutine.
func (g *game) move(ctx context.Context, by time.Duration, picture func()) error {
	done := make(chan struct{})
	return g.wait(ctx, done, func() {
		g.until, g.deadline = g.Elapsed()+by, time.Now().Add(moveMax)
		g.moved = func() { picture(); close(done) }
	})
}

// best returns the running node with the highest applied index.
func (g *game) best() (node string, applied raft.Index) {
	for _, n := range g.Look() {
		if n.Up && (node == "" || n.Applied > applied) {
			node, applied = n.Name, n.Applied
		}
	}
	return node, applied
}

// describe reads the description of the objects straight from a node, bypassing the
// simulated network, so that the page shows only the user's traffic.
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

// A connection links the playground's prompt to the simulated cluster. Requests that the
// shell makes for itself, such as describing objects, bypass the simulated network.
type connection struct {
	spec.Connection
	g *game
}

// ActingAs implements shell.Actor.
func (c connection) ActingAs(name string) shell.Cluster {
	c.Client = c.As(name)
	return c
}

// Do implements shell.Cluster.
func (c connection) Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	if op == wire.OpQuery && slices.Equal(payload, command.AppendDescribe(nil)) {
		done(c.g.describe())
		return
	}
	c.Connection.Do(op, mode, timeout, payload, done)
}

// Exec implements shell.Cluster. It must not be called on the owning goroutine.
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

// Describe implements deploy.Deployer.
func (c connection) Describe(ctx context.Context) (d command.Description, err error) {
	r, err := c.Exec(ctx, wire.OpQuery, wire.Linearizable, command.AppendDescribe(nil))
	if err != nil {
		return d, err
	}
	return catalog.DecodeDescription(r)
}

// Deploy implements deploy.Deployer.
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
