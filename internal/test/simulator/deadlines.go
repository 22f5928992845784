package main

import (
	_ "embed"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// In some worlds a client keeps adding rows with deadlines to the object "alarms", and an operator deploys that object
// again, so rows fire, fail and are retried under every fault. The script notices a row that rings twice, early or never.

//go:embed alarms.lua
var alarmsSource string

const deadlinesEvery = 4 // one world in this many has deadlines

func (w *world) hasDeadlines() bool { return w.seed%deadlinesEvery == 3 }

func (w *world) scheduleDeadlines() {
	w.every(time.Second, func() {
		if !w.history.deployed || w.history.version < command.DeadlinesMachineVersion {
			return
		}
		deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "alarms.lua", Source: alarmsSource}})
		set := command.AppendCall(nil, 0, 0, "alarms", "set", nil)
		for i := range 5 {
			o := &op{kind: opSetAlarms, payload: set}
			if i == 0 {
				o = &op{kind: opDeployAlarms, payload: deploy}
			}
			w.After(time.Duration(i)*100*time.Millisecond, func() {
				if w.faults {
					c := &client{w: w, once: true}
					c.ask(o, w.anyMember())
				}
			})
		}
	})
}

// alarmsAnswered checks the response to a request for that object.
func (h *history) alarmsAnswered(o *op, res command.Result) outcome {
	switch {
	case res.Code == command.CodeOK && o.kind == opAudit:
		values := codec.NewReader(res.Values)
		values.Array(1)
		h.w.stats.Deadlines += int(values.Int())
		return happened
	case res.Code == command.CodeNotFound && o.kind == opAudit: // faults have prevented every deploy
		return happened
	case res.Code == command.CodeOK, res.Code.Retry() != command.Never:
	case res.Code == command.CodeNotFound && o.kind == opSetAlarms: // before the first deploy
	case o.kind == opDeployAlarms && strings.Contains(res.Message, "index by_due: "): // a restarted leader has yet to apply the upgrade
	case o.kind == opDeployAlarms && strings.HasSuffix(res.Message, command.Conflict):
	default:
		h.w.fail(deadlinesFire, "%v is answered by %v with %v: %s", o, o.to, res.Code, res.Message)
	}
	return unknown
}

// alarmsRang lets the object check its rows, once the cluster has healed.
func (w *world) alarmsRang() {
	if !w.hasDeadlines() {
		return
	}
	audit := &op{kind: opAudit}
	w.clients[0].ask(audit, w.leader())
	w.runUntil(w.Now + time.Second)
	if audit.outcome != happened {
		w.fail(deadlinesFire, "%v has the outcome %d, though all is well again", audit, audit.outcome)
	}
}
