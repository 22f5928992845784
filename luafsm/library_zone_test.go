package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
)

var (
	hoursModule = command.Script{Name: "hours.lua", Source: `local time = require("syncsh.time")
return {of = function(...) return time.date(0, ...).hour end}`}
	tokyoScript = command.Script{Name: "tokyo.lua", Source: `local hours, T = require("hours"), object "tokyo"
local loads = pcall(hours.of, "Asia/Tokyo")
function T.replicated:hour(...) return hours.of(...) end
function T.query:midnight(...) return require("syncsh.time").time({year = 1970, month = 1, day = 2}, ...) end
function T.replicated:text(...) return require("syncsh.time").format(0, ...) end
function T.replicated:loads() return loads end`}
)

// expectZoneRefused checks whether tokyoScript may pass a zone to syncsh.time, also after a restart.
func (r *rig) expectZoneRefused(when string, want bool) {
	r.t.Helper()
	for range 2 {
		for _, res := range []command.Result{
			r.call("tokyo", "hour", "Asia/Tokyo"),
			r.call("tokyo", "text", "%H"),
			r.query(command.AppendQuery(nil, "tokyo", "midnight", args("Asia/Tokyo"))),
		} {
			if refused := strings.Contains(show(res), "use date and time of syncsh.cron"); refused != want {
				r.t.Errorf("%s: a call returned %q; want it refused: %v", when, show(res), want)
			}
		}
		if got := show(r.call("tokyo", "loads")); (got == "false") != want {
			r.t.Errorf("%s: the script's chunk could pass a zone: %s", when, got)
		}
		r.m = restored(r.t, r.m)
	}
}

// syncsh.time refuses a zone. A script from before that rule keeps its results until it is deployed again.
func TestTimeRefusesAZone(t *testing.T) {
	const chunk = `return require("syncsh.time").date(0, "Asia/Tokyo").hour`
	r := rigAt(t, int(quirk.ZoneIgnored)-1)
	r.deployScripts(tokyoScript, hoursModule)
	r.expect("a chunk of version 17", r.mustExec(chunk), "0")
	r.expectZoneRefused("in version 17", false)

	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	r.mustRefuse(command.AppendExec(nil, chunk, args()), "syncsh.time has only UTC")
	r.expect("a chunk's call of the script", r.mustExec(`return tokyo:hour("Asia/Tokyo")`), "0")
	r.expectZoneRefused("after the upgrade", false)

	r.expectPart("the dry run", r.dryReport(tokyoScript), "tokyo.lua: gets the rules of this release")
	r.deployScripts(tokyoScript)
	r.expectZoneRefused("after a deploy of the same source", true)
	for _, harmless := range []any{"UTC", 7, nil} {
		r.expect("a harmless second argument", show(r.call("tokyo", "hour", harmless)), "0")
	}

	r.rollBack(tokyoScript)
	r.expectZoneRefused("after a rollback", false)
}

// A call such as cron.find or assert passes on a second result, which its caller doesn't mean as a zone.
func TestTimeExplainsASecondResult(t *testing.T) {
	r := rigAt(t, MachineVersion)
	for call, want := range map[string]string{
		`time.date(nil, "bad schedule")`:        "number expected, got nil",
		`time.format(assert(0, "no due date"))`: `got "no due date"`,
	} {
		r.mustRefuse(command.AppendExec(nil, `local time = require("syncsh.time") return `+call, args()), want)
	}
}
