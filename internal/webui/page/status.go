package page

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/top"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// lookEvery is the minimum interval between status requests, however often pages poll.
	lookEvery = time.Second
	// callsMax bounds the methods that are listed.
	callsMax = 100
)

// status is the cluster's health and call statistics, as the console shows them.
type status struct {
	Cluster string       `json:"cluster"`
	Healthy bool         `json:"healthy"`
	Health  string       `json:"health"`
	Nodes   []top.Node   `json:"nodes"`
	Calls   []top.Method `json:"calls"`
	Errors  []top.Sample `json:"errors"`
	Retried int          `json:"retried"` // the failed attempts that Errors leaves out
	// Withheld says why there are no call statistics and errors, if the user may not see them.
	Withheld string `json:"withheld,omitempty"`

	Alarms []alarm     `json:"alarms"`
	State  *wire.Usage `json:"state"` // nil if no node reports it

	Login  string `json:"login"`  // see Console.Login
	Acting string `json:"acting"` // the user that calls act for by default, if any

	// What the page offers.
	MayDeploy  bool `json:"mayDeploy"`
	HasHistory bool `json:"hasHistory"`
}

type alarm struct {
	Node string `json:"node"`
	Name string `json:"name"`
	Text string `json:"text"`
}

// A monitor polls the cluster's status on behalf of all pages.
type monitor struct {
	mu       sync.Mutex
	looked   time.Time
	previous *client.Status // the baseline for rates
	shown    status
	trend    trend

	// withheld is a string. Nodes log every denied request, so a denial is remembered. Reading it must
	// not wait for mu, which is held while a node is silent.
	withheld atomic.Value
	recheck  atomic.Bool // the denial may be outdated
}

// recheckDenial makes the next status request ask for call statistics again. The denial holds until then.
func (m *monitor) recheckDenial() { m.recheck.Store(true) }

// denial returns the node's error if the user may not read all objects, and otherwise "".
func (m *monitor) denial() string {
	text, _ := m.withheld.Load().(string)
	return text
}

// look returns the status, fetching it at most once per lookEvery. An outage is a status,
// not an error.
func (m *monitor) look(ctx context.Context, c *client.Client) (*status, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.looked) >= lookEvery {
		now, err := m.fetch(ctx, c)
		switch {
		case errors.Is(ctx.Err(), context.Canceled): // the page has left, which says nothing about the nodes
		case denied(err): // the login is no longer valid, and retrying would not help
			return nil, err
		case err != nil:
			m.shown = m.shown.unreachable(err)
			m.trend = m.trend.with(sample{}, time.Now())
			m.previous = nil // a rate must not span the outage
		default:
			view := top.New(m.previous, now)
			m.shown = statusOf(view, now.Why)
			m.shown.Withheld = m.denial()
			m.shown.Alarms = alarmsOf(now)
			m.shown.State = now.State
			m.trend = m.trend.with(sampleOf(view, now), time.Now())
			m.previous, m.looked = now, time.Now()
		}
	}
	shown := m.shown
	return &shown, nil
}

// samples returns the points of the charts.
func (m *monitor) samples() trend {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append(trend{}, m.trend...)
}

func (m *monitor) fetch(ctx context.Context, c *client.Client) (*client.Status, error) {
	if m.denial() != "" && !m.recheck.Load() {
		return c.Status(ctx)
	}
	now, err := c.StatusWithCalls(ctx)
	if err != nil && !denied(err) {
		return nil, err
	}
	m.recheck.Store(false)
	if err != nil {
		m.withheld.Store(err.Error())
		return c.Status(ctx)
	}
	m.withheld.Store("")
	return now, nil
}

// unreachable returns the status that follows s when no node responds.
func (s status) unreachable(err error) status {
	out := status{Health: "No node is responding: " + err.Error(), Withheld: s.Withheld}
	for _, n := range s.Nodes {
		out.Nodes = append(out.Nodes, top.Node{Name: n.Name, Addr: n.Addr})
	}
	return out
}

func statusOf(v *top.View, why string) status {
	s := status{Healthy: v.Healthy, Health: health(v, why), Nodes: v.Nodes, Calls: v.Calls[:min(len(v.Calls), callsMax)]}
	for _, failure := range v.Failed {
		if isRetried(failure) {
			s.Retried++
			continue
		}
		failure.Acting = tty.Harmless(failure.Acting)
		failure.Message = tty.Harmless(failure.Message)
		s.Errors = append(s.Errors, failure)
	}
	return s
}

func alarmsOf(s *client.Status) (alarms []alarm) {
	for _, n := range s.Nodes {
		for _, a := range n.Alarms {
			alarms = append(alarms, alarm{n.Name, a.Name, tty.Harmless(a.Text)})
		}
	}
	return alarms
}

// isRetried reports whether clients retry after a failed attempt. Its node can't know whether the call
// has then succeeded.
func isRetried(failure top.Sample) bool {
	code, _ := command.ParseCode(failure.Code)
	return code.Retry() != command.Never || code == command.CodeSession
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
	return fmt.Sprintf("%s %s leads %s, tolerating %s.", text, v.Leader, tty.Count(v.Voters, "voter"), tty.Count(v.Tolerates, "failure"))
}
