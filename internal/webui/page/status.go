package page

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/top"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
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
}

// A monitor polls the cluster's status on behalf of all pages.
type monitor struct {
	mu       sync.Mutex
	looked   time.Time
	previous *client.Status // the baseline for rates
	shown    status
	withheld string // nodes log every denied request, so a denial is remembered
}

// forgetDenial makes the next status request ask for call statistics again.
func (m *monitor) forgetDenial() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.withheld = ""
}

// denial returns the node's error if the user may not read all objects, and otherwise "".
func (m *monitor) denial() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.withheld
}

// look returns the status, fetching it at most once per lookEvery. An outage is a status,
// not an error.
func (m *monitor) look(ctx context.Context, c *client.Client) (*status, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.looked) >= lookEvery {
		now, err := m.fetch(ctx, c)
		switch {
		case denied(err): // the login is no longer valid, and retrying would not help
			return nil, err
		case err != nil:
			m.shown = m.shown.unreachable(err)
		default:
			m.shown = statusOf(top.New(m.previous, now), now.Why)
			m.shown.Withheld = m.withheld
			m.previous, m.looked = now, time.Now()
		}
	}
	shown := m.shown
	return &shown, nil
}

func (m *monitor) fetch(ctx context.Context, c *client.Client) (*client.Status, error) {
	if m.withheld == "" {
		now, err := c.StatusWithCalls(ctx)
		if !denied(err) {
			return now, err
		}
		m.withheld = err.Error()
	}
	return c.Status(ctx)
}

// unreachable returns the status that follows s when no node responds.
func (s status) unreachable(err error) status {
	out := status{Cluster: s.Cluster, Health: "No node is responding: " + err.Error(), Withheld: s.Withheld}
	for _, n := range s.Nodes {
		out.Nodes = append(out.Nodes, top.Node{Name: n.Name, Addr: n.Addr})
	}
	return out
}

func statusOf(v *top.View, why string) status {
	s := status{Cluster: v.Cluster, Healthy: v.Healthy, Health: health(v, why), Nodes: v.Nodes, Calls: v.Calls[:min(len(v.Calls), callsMax)]}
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
