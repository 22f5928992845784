package main

import (
	_ "embed"
	"fmt"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// In some worlds an operator keeps changing the indexes of the object "catalog", so builds meet every fault, and are
// abandoned or overtaken. Calls change its rows meanwhile, and each first compares the indexes with a scan.

//go:embed catalog.lua
var catalogSource string

const (
	indexesEvery    = 4 // one world in this many has indexes
	catalogVariants = 3
)

func (w *world) hasIndexes() bool { return w.seed%indexesEvery == 2 }

func (w *world) scheduleIndexes() {
	w.every(time.Second, func() {
		if !w.history.deployed || w.history.version < command.IndexesMachineVersion {
			return
		}
		source := fmt.Sprintf("local variant = %d %s", 1+w.rng.IntN(catalogVariants), catalogSource)
		deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "catalog.lua", Source: source}})
		shuffle := command.AppendCall(nil, 0, 0, "catalog", "shuffle", nil)
		pause := pick(w.rng, 10*time.Millisecond, 50*time.Millisecond, 300*time.Millisecond)
		for i := range 12 {
			o := &op{kind: opShuffle, payload: shuffle}
			if i%4 == 0 {
				o = &op{kind: opReindex, payload: deploy}
			}
			w.After(time.Duration(i)*pause, func() {
				if w.faults {
					c := &client{w: w, once: true}
					c.ask(o, w.anyMember())
				}
			})
		}
	})
}

// namesNoOp reports whether a command is one of those above, or of conversions.go, deadlines.go or holds.go. The model ignores them.
func namesNoOp(c command.Head) bool {
	return (c.Kind == command.Call || c.Kind == command.Deploy) && !c.In && c.Serial == 0
}

// catalogAnswered checks the response to one of those commands.
func (h *history) catalogAnswered(o *op, res command.Result) {
	switch {
	case command.IsBuilding(res.Err()):
		h.w.stats.WaitingDeploys++
	case strings.Contains(res.Message, "(unique index by_code)"):
		h.w.stats.Duplicates++
	case res.Code == command.CodeOK, res.Code.Retry() != command.Never:
	case o.kind == opShuffle && res.Code == command.CodeNotFound: // before the first deploy
	case o.kind == opReindex && strings.HasSuffix(res.Message, command.Conflict):
	default:
		h.w.fail(indexesRight, "%v is answered by %v with %v: %s", o, o.to, res.Code, res.Message)
	}
}
