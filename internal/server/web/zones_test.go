package web

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/zones"
	"github.com/syncsh/syncsh/scripts"
)

// A deploy sends syncsh.cron along with a script that requires it, but keeps the cluster's time zone
// rules if they are newer.
func TestDeployKeepsUpdatedZones(t *testing.T) {
	s := newSite(t, node.Config{})
	module, _ := scripts.Module(scripts.Cron)
	updated, err := json.Marshal(map[string]string{module.Name: strings.ReplaceAll(module.Source, zones.BuiltIn().Release, "2099a")})
	if err != nil {
		t.Fatal(err)
	}
	s.expect(200, `/report`, "POST /v1/scripts", string(updated))
	s.expect(200, `/report`, "PUT /v1/scripts/clock.lua", `local cron = require("syncsh.cron")
local Clock = object "clock"
function Clock.query:release() return cron.release end`)
	s.expect(200, `/"2099a"`, "POST /v1/call/clock/release", "")
}
