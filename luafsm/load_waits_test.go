package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A load replaces an object whose migration has halted, and its migrate cancels a timer that waited for
// that. Release 0.9, which computed the expected charges, had rearmed the timer by then.
func TestLoadOfVersion8ChargesForAWaitingTimer(t *testing.T) {
	r := newRigV1(t)
	r.mustApply(command.AppendUpgrade(nil, 8))
	const other = `local O = object("other", {version = %d})
function O:migrate() if self.armed then self.cancelled = cancel(shop.timers.b) end end`
	r.mustDeploy("other.lua", fmt.Sprintf(other, 1))
	r.mustDeploy("shop.lua", tenantScript("", ""))
	r.mustApply(command.AppendCreate(nil, 0, 0, "acme", "shop"))
	r.mustExec("other.armed = true")
	e := r.extract("acme", "other")
	r.mustExec(`other.armed = nil acme.bad = true shop:arm("b", 0.5, "tell")`)
	r.mustDeploy("other.lua", fmt.Sprintf(other, 2))
	r.mustDeploy("shop.lua", tenantScript("version = 2, stepwise = true", "assert(not self.bad)"))
	r.applyTicks(8)
	r.fireAll()
	r.expect("waiting", fmt.Sprint(r.m.store.Section(sectionParked).Count(nil)), "1")
	r.loadAll(e)
	r.expect("charges", fmt.Sprint(r.m.Charged()), "{1025119 8986}")
	r.expect("cancelled", r.mustExec("return other.cancelled"), "true")
}
