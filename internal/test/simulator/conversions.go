package main

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// In some worlds an operator keeps raising the version of the object "prices", so conversions meet every fault, and are
// abandoned, overtaken or skipped. Calls change its rows meanwhile, and each first checks all of them.

//go:embed prices.lua
var pricesSource string

const (
	conversionsEvery = 4 // one world in this many has conversions
	// conversionsVersion is the machine version that added the option "convert".
	conversionsVersion = 18
)

func (w *world) hasConversions() bool { return w.seed%conversionsEvery == 0 }

func (w *world) scheduleConversions() {
	version := 0
	w.every(time.Second, func() {
		if !w.history.deployed || w.history.version < conversionsVersion {
			return
		}
		version++
		source := fmt.Sprintf("local version = %d %s", version, pricesSource)
		deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "prices.lua", Source: source}})
		change := command.AppendCall(nil, 0, 0, "prices", "change", nil)
		pause := pick(w.rng, 10*time.Millisecond, 50*time.Millisecond, 200*time.Millisecond)
		for i := range 12 {
			o := &op{kind: opReprice, payload: change}
			if i%4 == 0 {
				o = &op{kind: opConvert, payload: deploy}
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

// pricesAnswered checks the response to one of those commands.
func (h *history) pricesAnswered(o *op, res command.Result) {
	switch {
	case o.kind == opConvert && res.Code == command.CodeOK:
		if report, _ := command.ReadReport(res); slices.Contains(report, "prices: converts rows") {
			h.w.stats.Conversions++
		}
	case res.Code == command.CodeOK, res.Code.Retry() != command.Never:
	case o.kind == opReprice && res.Code == command.CodeNotFound: // before the first deploy
	case o.kind == opConvert && strings.HasSuffix(res.Message, command.Conflict):
	case o.kind == opConvert && strings.Contains(res.Message, "the script says"): // it has arrived after a later version
	default:
		h.w.fail(rowsConverted, "%v is answered by %v with %v: %s", o, o.to, res.Code, res.Message)
	}
}
