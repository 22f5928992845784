package page

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/top"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// callsMax bounds the methods that are listed.
const callsMax = 100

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
	// Backup is nil if no node that responds has a backup schedule.
	Backup *client.BackupStatus `json:"backup"`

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

// unreachable returns the status that follows s when no node responds.
func (s status) unreachable(err error) status {
	out := status{Health: noNodeText(err), Withheld: s.Withheld}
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
