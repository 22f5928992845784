package play

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/sim/lab"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// Limits on the size of a cluster.
const (
	NodesMin = 1
	NodesMax = 5
)

// moveByMax limits how far one request advances virtual time.
const moveByMax = time.Minute

// A Request is a message from the page.
type Request struct {
	Op    string `json:"op"`    // see Play.answer for the operations
	World int    `json:"world"` // identifies the cluster
	// Sequence numbers the page's requests; see Arrivals.
	Sequence uint64 `json:"sequence"`
	// Arguments, depending on Op.
	Nodes int     `json:"nodes"`
	By    float64 `json:"by"`   // milliseconds to advance
	Text  string  `json:"text"` // prompt input or script source
	Name  string  `json:"name"` // node or script name
	Other string  `json:"other"`
}

// An Answer is the response to a Request. Log and Objects are omitted if unchanged.
type Answer struct {
	Error    string          `json:"error,omitempty"`
	World    int             `json:"world,omitempty"`
	Now      float64         `json:"now"` // virtual time in milliseconds
	Nodes    []Node          `json:"nodes,omitempty"`
	Cut      [][2]string     `json:"cut,omitempty"`
	Messages []Message       `json:"messages,omitempty"`
	Log      json.RawMessage `json:"log,omitempty"`     // []Row
	Objects  json.RawMessage `json:"objects,omitempty"` // []Object
	Lines    []Line          `json:"lines,omitempty"`
	Hint     *Hint           `json:"hint,omitempty"`
}

// Node is a node as the page shows it.
type Node struct {
	Name    string  `json:"name"`
	Role    string  `json:"role"` // leader, follower, candidate, asks (pre-candidate) or off
	Term    uint64  `json:"term,omitempty"`
	Timeout float64 `json:"timeout,omitempty"` // election timeout in milliseconds
	Waited  float64 `json:"waited,omitempty"`  // elapsed part of Timeout
	Applied uint64  `json:"applied,omitempty"`
	State   []State `json:"state,omitempty"`
}

// State is an object's state on one node, as text.
type State struct {
	Object string `json:"object"`
	Text   string `json:"text"`
}

// A Message is a network message in flight. Times are in milliseconds.
type Message struct {
	From    string          `json:"from"`
	To      string          `json:"to"`
	Kind    lab.MessageKind `json:"kind"`
	Leaves  float64         `json:"leaves"`
	Arrives float64         `json:"arrives"`
	Lost    bool            `json:"lost,omitempty"`
}

// Object describes a deployed object.
type Object struct {
	Name   string `json:"name"`
	Script string `json:"script"`
	Source string `json:"source"`
	Call   string `json:"call,omitempty"` // example of a replicated call without arguments, if any
}

// Default returns the scripts to deploy when the user names none.
func Default() (out []command.Script) {
	for _, name := range []string{"counter.lua", "kv.lua"} {
		s, _ := scripts.Get(name)
		out = append(out, s)
	}
	return out
}

// Play serves the playground page. It runs one cluster at a time: opening a page starts a
// new one, and requests for the old one fail.
type Play struct {
	Scripts []command.Script // deployed to each cluster

	mu       sync.Mutex
	game     *game
	number   int
	fresh    bool // no page has used the cluster yet
	seed     uint64
	memo     luafsm.Memo
	lastSent struct{ log, objects []byte }

	known   *command.Description // the description from which the object list was built
	objects []Object
}

// New returns a Play with a three-node cluster. It fails if the scripts can't be deployed.
func New(scripts []command.Script, seed uint64) (*Play, error) {
	p := &Play{Scripts: scripts, seed: seed}
	return p, p.restart(3)
}

// Close stops the cluster.
func (p *Play) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.game != nil {
		p.game.close()
		p.game = nil
	}
}

func (p *Play) restart(nodes int) error {
	if nodes < NodesMin || nodes > NodesMax {
		return fmt.Errorf("invalid node count %d: expected %d to %d", nodes, NodesMin, NodesMax)
	}
	if p.fresh && nodes == len(p.game.names) {
		return nil
	}
	p.seed++
	g, err := newGame(nodes, p.seed, p.Scripts, &p.memo)
	if err != nil {
		return err
	}
	if p.game != nil {
		p.game.close()
	}
	p.game = g
	p.number++
	p.fresh = true
	return nil
}

// errElsewhere means that another page has replaced the cluster. The page matches the
// text.
var errElsewhere = errors.New("elsewhere")

// Ask handles a JSON-encoded Request and returns a JSON-encoded Answer.
func (p *Play) Ask(ctx context.Context, request []byte) []byte {
	var r Request
	var a Answer
	err := json.Unmarshal(request, &r)
	if err == nil {
		err = p.answer(ctx, &r, &a)
	}
	if err != nil {
		a.Error = err.Error()
	}
	b, err := json.Marshal(a)
	if err != nil {
		return []byte(`{"error":"failed to encode the response"}`) // unreachable: an Answer always marshals
	}
	return b
}

func (p *Play) answer(ctx context.Context, r *Request, a *Answer) error {
	p.mu.Lock()
	if g := p.game; r.Op == "hint" && g != nil && r.World == p.number {
		p.mu.Unlock() // Hint may block until the page advances time
		g.arrivals.Record(r.Sequence)
		h := g.prompt.Hint(r.Text)
		a.World, a.Hint = r.World, &h
		return nil
	}
	defer p.mu.Unlock()
	if r.Op == "new" {
		if err := p.restart(r.Nodes); err != nil {
			return err
		}
		r.World, p.fresh = p.number, false
		p.lastSent.log = nil
		p.lastSent.objects = nil
		p.known = nil
	}
	g := p.game
	if g == nil || r.World != p.number {
		return errElsewhere
	}
	a.World = p.number
	if repeated := g.arrivals.Record(r.Sequence); repeated && (r.Op == "input" || r.Op == "deploy") {
		return nil // the outcome reaches the page with its polls
	}
	var err error
	do := func(f func() error) {
		if failed := g.do(ctx, func() { err = f() }); failed != nil {
			err = failed
		}
	}
	switch r.Op {
	case "new":
		return g.move(ctx, 0, func() { p.picture(a) })
	case "move":
		by := time.Duration(min(max(r.By, 0), float64(moveByMax.Milliseconds())) * float64(time.Millisecond))
		return g.move(ctx, by, func() { p.picture(a) })
	case "input":
		g.prompt.Input(r.Text)
	case "interrupt":
		g.prompt.Interrupt()
	case "deploy":
		g.prompt.Deploy(r.Name, r.Text)
	case "kill":
		do(func() error { return g.Kill(r.Name) })
	case "restart":
		do(func() error { return g.Restart(r.Name) })
	case "cut":
		do(func() error { return g.Cut(r.Name, r.Other) })
	case "mend":
		do(func() error { return g.Mend(r.Name, r.Other) })
	default:
		return fmt.Errorf("unknown operation %q", r.Op)
	}
	return err
}

func ms(d time.Duration) float64 { return math.Round(float64(d)/1e4) / 100 }

// picture adds the cluster's state to the answer. It must run on the game's goroutine.
func (p *Play) picture(a *Answer) {
	g := p.game
	nodes := g.Look()
	a.Now = ms(g.Elapsed())
	a.Cut = g.CutLinks()
	a.Lines = g.prompt.Take()
	if err := g.Err(); err != nil {
		a.Error = err.Error()
	}
	for _, m := range g.messages {
		a.Messages = append(a.Messages, Message{m.From, m.To, m.Kind, ms(m.Leaves), ms(m.Arrives), m.Lost})
	}
	g.messages = g.messages[:0]
	if d := g.prompt.session.Description(); d != p.known {
		p.known, p.objects = d, objectsOf(d)
		a.Objects = changed(&p.lastSent.objects, p.objects)
	}
	for _, n := range nodes {
		a.Nodes = append(a.Nodes, g.node(&n, p.objects))
	}
	a.Log = changed(&p.lastSent.log, g.rows(nodes))
}

// changed returns value as JSON, or nil if that equals *lastSent.
func changed(lastSent *[]byte, value any) json.RawMessage {
	b, err := json.Marshal(value)
	if err != nil || bytes.Equal(b, *lastSent) {
		return nil
	}
	*lastSent = b
	return b
}

// objectsOf returns the objects in d, with the source of their scripts.
func objectsOf(d *command.Description) []Object {
	out := []Object{}
	for _, o := range d.Objects {
		for _, s := range d.Scripts {
			if s.Name == o.Script {
				out = append(out, Object{o.Name, s.Name, s.Source, example(&o)})
			}
		}
	}
	return out
}

func example(o *command.Object) string {
	for _, m := range o.Methods {
		needed := func(f signature.Field) bool { return !f.Optional }
		if m.Kind == command.Replicated && !slices.ContainsFunc(signature.Of(m).Params, needed) {
			return o.Name + ":" + m.Name + "()"
		}
	}
	return ""
}

func (g *game) node(n *lab.Node, objects []Object) Node {
	if !n.Up {
		return Node{Name: n.Name, Role: "off"}
	}
	out := Node{Name: n.Name, Role: map[raft.State]string{raft.Follower: "follower", raft.PreCandidate: "asks", raft.Candidate: "candidate", raft.Leader: "leader"}[n.State],
		Term: uint64(n.Term), Applied: uint64(n.Applied)}
	if n.State != raft.Leader {
		out.Timeout, out.Waited = ms(n.Election), ms(n.Waited)
	}
	for _, o := range objects {
		if r, err := g.Ask(n.Name, command.AppendGet(nil, o.Name, nil)); err == nil {
			out.State = append(out.State, State{o.Name, luatext.StateText(r, stateBytesMax)})
		}
	}
	return out
}
