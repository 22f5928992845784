package page

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/webui/play"
)

const (
	// lookTimeout limits a request that a page repeats, since a node may be unreachable.
	lookTimeout = 3 * time.Second
	// pagesMax limits the open pages. Opening another one closes the oldest.
	pagesMax = 8
	// idleMax is how long a page may be silent before its code is stopped. An open page polls
	// several times a second, or once a second in the background.
	idleMax = 10 * time.Second
)

// A Console serves the pages for a real cluster, with the permissions of its client.
type Console struct {
	// Timeout limits each call at the prompt; zero means the default. Set it before use.
	Timeout time.Duration

	client      *client.Client
	idleMax     time.Duration
	lookTimeout time.Duration
	monitor     monitor
	catalog     catalog

	mu    sync.Mutex
	pages map[int]*tab
	last  int
}

type tab struct {
	*play.Prompt
	idle      *time.Timer
	refreshed atomic.Int64 // when the objects were last read for completion, in Unix seconds
}

// NewConsole returns a Console, which the caller must close.
func NewConsole(c *client.Client) *Console {
	return &Console{client: c, idleMax: idleMax, lookTimeout: lookTimeout, pages: map[int]*tab{}}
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

// consoleRequest is a message from console.js.
type consoleRequest struct {
	Op    string `json:"op"`    // see Console.answer and Console.view for the operations
	World int    `json:"world"` // identifies the page
	// Arguments, depending on Op.
	Text    string       `json:"text"`  // prompt input, script source or search text
	Name    string       `json:"name"`  // object or script name
	Skip    int          `json:"skip"`  // objects on earlier pages
	Base    string       `json:"base"`  // review.Base of the deploy that the user confirmed
	After   string       `json:"after"` // timerList.Next of the previous page
	Records recordsQuery `json:"records"`
}

// consoleAnswer is the response to a consoleRequest.
type consoleAnswer struct {
	Error  string      `json:"error,omitempty"` // ends the page
	World  int         `json:"world,omitempty"`
	Lines  []play.Line `json:"lines,omitempty"`
	Hint   *play.Hint  `json:"hint,omitempty"`
	Status *status     `json:"status,omitempty"`
	// View is the result of Console.view. If that failed, Problem is shown in its place.
	View    any    `json:"view,omitempty"`
	Problem string `json:"problem,omitempty"`
	Denied  bool   `json:"denied,omitempty"` // the problem is a missing permission, so the page stops polling
}

// Ask implements the Asked interface.
func (c *Console) Ask(ctx context.Context, request []byte) []byte {
	var r consoleRequest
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

func (c *Console) answer(ctx context.Context, r *consoleRequest, a *consoleAnswer) error {
	if r.Op == "new" {
		r.World = c.open()
		c.monitor.forgetDenial() // the user's permissions may have changed
		c.catalog.forget()
	}
	c.mu.Lock()
	p := c.pages[r.World]
	c.mu.Unlock()
	if p == nil {
		return errors.New("elsewhere")
	}
	a.World = r.World
	p.idle.Reset(c.idleMax + c.lookTimeout) // extend the timeout, because the page does not poll while it waits
	defer p.idle.Reset(c.idleMax)
	switch r.Op {
	case "new", "move":
		ctx, cancel := context.WithTimeout(ctx, c.lookTimeout)
		defer cancel()
		var err error
		a.Status, err = c.monitor.look(ctx, c.client)
		a.Lines = p.Take()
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
	default:
		view, err := c.view(ctx, p, r)
		if err != nil {
			a.Problem = tty.Harmless(shell.ErrorText(err, false) + shell.DeployPlace(err))
			a.Denied = denied(err)
			return nil
		}
		a.View = view
	}
	return nil
}

// view executes a request whose failure affects only one part of the page.
func (c *Console) view(ctx context.Context, p *tab, r *consoleRequest) (any, error) {
	look, cancel := context.WithTimeout(ctx, c.lookTimeout)
	defer cancel()
	switch r.Op {
	case "objects":
		return c.catalog.search(look, c.client, r.Text, r.Skip)
	case "source":
		return c.catalog.source(look, c.client, r.Name)
	case "records":
		return c.records(look, r.Records)
	case "timers":
		return c.timers(look, r.Name, r.After)
	case "review":
		return reviewDeploy(ctx, c.client, client.Script{Name: r.Name, Source: r.Text})
	case "deploy":
		report, err := confirmDeploy(ctx, c.client, client.Script{Name: r.Name, Source: r.Text}, r.Base)
		if err == nil {
			_ = p.Refresh(ctx) // on failure, a later input refreshes the objects again
		}
		return report, err
	}
	return nil, fmt.Errorf("unknown operation %q", r.Op)
}

func (c *Console) open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	p := play.NewPrompt(c.client, shell.Config{Timeout: c.Timeout}, nil)
	c.pages[c.last] = &tab{Prompt: p, idle: time.AfterFunc(c.idleMax, p.Abandon)}
	if old := c.pages[c.last-pagesMax]; old != nil {
		delete(c.pages, c.last-pagesMax)
		go old.Close()
	}
	return c.last
}

func denied(err error) bool { return client.CodeOf(err) == client.CodeDenied }
