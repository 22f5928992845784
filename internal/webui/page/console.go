package page

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/top"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/webui/play"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// lookEvery is the minimum interval between status requests, however often pages poll.
	lookEvery = time.Second
	// lookTimeout limits a status or state request, since a node may be unreachable.
	lookTimeout = 3 * time.Second
	// stateBytesMax limits the size of an object's state that a page displays, because the
	// page fetches it on every poll.
	stateBytesMax = 256 << 10
	// pagesMax limits the open pages. Opening another one closes the oldest.
	pagesMax = 8
	// callsMax bounds the methods that are listed.
	callsMax = 100
	// idleMax is how long a page may be silent before its code is stopped. An open page polls
	// several times a second, or once a second in the background.
	idleMax = 10 * time.Second
)

// A Console serves the pages for a real cluster, with the permissions of its client.
type Console struct {
	client  *client.Client
	idleMax time.Duration

	mu      sync.Mutex
	pages   map[int]*tab
	last    int
	looked  time.Time
	status  *client.Status
	view    *top.View
	objects *client.Description
	known   uint64 // log index at which the objects were read
}

type tab struct {
	*play.Prompt
	objectsIndex uint64 // log index of the objects last sent to the page
	idle         *time.Timer
	refreshed    atomic.Int64 // when the objects were last read for completion, in Unix seconds
}

// NewConsole returns a Console, which the caller must close.
func NewConsole(c *client.Client) *Console {
	return &Console{client: c, idleMax: idleMax, pages: map[int]*tab{}, view: &top.View{}}
}

// Close stops the code running in all pages.
func (c *Console) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.pages {
		p.Close()
	}
	clear(c.pages)
}

// consoleAnswer extends play.Answer with the fields for a real cluster.
type consoleAnswer struct {
	play.Answer
	Cluster string        `json:"cluster"`
	Health  string        `json:"health"`
	Calls   []call        `json:"calls"`
	Objects []play.Object `json:"objects,omitempty"`
	State   string        `json:"state,omitempty"`
}

// call holds one method's call rates and latencies.
type call struct {
	Name   string   `json:"name"`
	Rate   float64  `json:"rate"`
	Failed float64  `json:"failed"`
	P50    *float64 `json:"p50"`
	P99    *float64 `json:"p99"`
}

// Ask implements the Asked interface.
func (c *Console) Ask(ctx context.Context, request []byte) []byte {
	var r play.Request
	var a consoleAnswer
	err := json.Unmarshal(request, &r)
	if err == nil {
		err = c.answer(ctx, &r, &a)
	}
	if err != nil {
		a.Error = err.Error()
	}
	b, err := json.Marshal(a)
	if err != nil {
		return []byte(`{"error":"failed to encode the response"}`) // unreachable: the response always marshals
	}
	return b
}

func (c *Console) answer(ctx context.Context, r *play.Request, a *consoleAnswer) error {
	if r.Op == "new" {
		r.World = c.open()
	}
	c.mu.Lock()
	p := c.pages[r.World]
	c.mu.Unlock()
	if p == nil {
		return errors.New("elsewhere")
	}
	a.World = r.World
	p.idle.Reset(c.idleMax + lookTimeout) // extend the timeout, because the page does not poll while it waits
	defer p.idle.Reset(c.idleMax)
	switch r.Op {
	case "new", "move":
		err := c.look(ctx, p, a)
		a.Lines = p.Take()
		if r.Name != "" {
			a.State = c.state(ctx, r.Name)
		}
		return err
	case "input":
		p.Input(r.Text)
	case "interrupt":
		p.Interrupt()
	case "leave":
		p.Abandon()
	case "hint":
		if now := time.Now().Unix(); p.refreshed.Swap(now) != now {
			ctx, cancel := context.WithTimeout(ctx, shell.CompleteTimeout)
			defer cancel()
			_ = p.Refresh(ctx) // on failure, complete from the objects that are already known
		}
		h := p.Hint(r.Text)
		a.Hint = &h
	case "deploy":
		p.Deploy(r.Name, r.Text)
	default:
		return fmt.Errorf("unknown operation %q", r.Op)
	}
	return nil
}

func (c *Console) open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	p := play.NewPrompt(c.client, shell.Config{}, nil)
	c.pages[c.last] = &tab{Prompt: p, idle: time.AfterFunc(c.idleMax, p.Abandon)}
	if old := c.pages[c.last-pagesMax]; old != nil {
		delete(c.pages, c.last-pagesMax)
		go old.Close()
	}
	return c.last
}

// look adds the cluster's status to the answer, fetching it at most once per lookEvery.
func (c *Console) look(ctx context.Context, p *tab, a *consoleAnswer) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.looked) >= lookEvery {
		ctx, cancel := context.WithTimeout(ctx, lookTimeout)
		defer cancel()
		now, err := c.client.StatusWithCalls(ctx)
		if client.CodeOf(err) == client.CodeDenied { // retrying would not help
			return err
		}
		if err != nil {
			a.Health = "No node is responding: " + err.Error()
			for _, n := range c.view.Nodes {
				a.Nodes = append(a.Nodes, play.Node{Name: n.Name, Role: "off"})
			}
			return nil
		}
		c.view, c.status, c.looked = top.New(c.status, now), now, time.Now()
		if d, index, err := c.client.DescribeSince(ctx, client.Linearizable, c.known); err == nil && d != nil {
			c.objects, c.known = d, index
		}
	}
	v := c.view
	a.Cluster, a.Health = v.Cluster, health(v, c.status.Why)
	if c.objects != nil && p.objectsIndex != c.known {
		a.Objects, p.objectsIndex = play.Objects(c.objects), c.known
	}
	for i := range v.Nodes {
		a.Nodes = append(a.Nodes, nodeOf(&v.Nodes[i]))
	}
	a.Calls = []call{}
	for _, m := range v.Calls[:min(len(v.Calls), callsMax)] {
		name := m.Object + ":" + m.Method
		if m.Method == "" {
			name = cmp.Or(m.Object, "others") + " (read)"
		}
		a.Calls = append(a.Calls, call{name, m.CallsPerSecond, m.FailedPerSecond, m.P50Ms, m.P99Ms})
	}
	return nil
}

func health(v *top.View, why string) string {
	text := string(v.Health)
	text = strings.ToUpper(text[:min(len(text), 1)]) + text[min(len(text), 1):]
	if v.Leader == "" {
		return text + ": " + cmp.Or(why, "no leader") + "."
	}
	if why != "" {
		text += ": " + why + "."
	} else {
		text += ":"
	}
	return fmt.Sprintf("%s %s is the leader. The cluster has %s, tolerates %s and is serving %s per second.", text, v.Leader, tty.Count(v.Voters, "voter"), tty.Count(v.Tolerates, "failure"), tty.Count(int(v.CallsPerSecond+0.5), "call"))
}

func nodeOf(n *top.Node) play.Node {
	out := play.Node{Name: n.Name, Role: n.Role, Term: n.Term, Applied: n.Applied}
	if !n.Alive {
		out.Role, out.Term = "off", 0
		return out
	}
	out.State = []play.State{{Object: "applied", Text: fmt.Sprint(n.Applied)}, {Object: "calls/s", Text: fmt.Sprintf("%.0f", n.CallsPerSecond)}}
	if n.Trouble != "" {
		out.State = append(out.State, play.State{Object: "trouble", Text: n.Trouble})
	}
	return out
}

// state returns an object's state as text, using a stale read.
func (c *Console) state(ctx context.Context, object string) string {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	r, err := c.client.Exec(ctx, wire.OpQuery, wire.Stale, command.AppendGet(nil, object, nil))
	switch {
	case err != nil:
		return err.Error()
	case len(r.Values) > stateBytesMax:
		return fmt.Sprintf("(%d KB: too large to show; read parts of it at the prompt)", len(r.Values)>>10)
	}
	return shell.StateLines(r)
}
