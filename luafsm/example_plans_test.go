package luafsm

import (
	"os"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// In examples/subscriptions, each subscription has its own hold, even if one call makes several. A spec can't make such a call.
func TestSubscriptionsOfOneCallHaveTheirOwnHolds(t *testing.T) {
	source, err := os.ReadFile("../examples/subscriptions/plans.lua")
	if err != nil {
		t.Fatal(err)
	}
	ledger, _ := scripts.Get("ledger.lua")
	r := newRig(t)
	r.mustApply(command.AppendDeploy(nil, 0, 0, scripts.WithCron([]command.Script{ledger, {Name: "plans.lua", Source: string(source)}})))
	r.clock = 1_800_000_000_000
	r.expect("the money that is held", r.mustExec(`ledger:open("ann") ledger:deposit("ann", 2000, "top-up")
plans:subscribe("ann", 900, "UTC") plans:cancel("ann") plans:subscribe("ann", 900, "UTC")
return ledger:balance("ann") - ledger:available("ann")`), "900")
}
