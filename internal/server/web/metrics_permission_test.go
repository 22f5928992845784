package web

import (
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

// The permission metrics shows the counts of all objects, but neither their data nor their errors.
func TestMetricsWithoutData(t *testing.T) {
	admin := boardSite(t)
	admin.newUserSite("anna", "call").expect(422, `/script`, "POST /v1/call/lock/try_acquire", `["", "", -1]`)
	prometheus := admin.newUserSite("prometheus", "metrics")
	prometheus.expect(200, `/syncsh_calls_failed_total{object="lock",method="try_acquire"} 1`, "GET /metrics", "")
	prometheus.expect(403, `/denied`, "GET /v1/objects", "")
	prometheus.expect(403, `/denied`, "GET /v1/state/board", "")

	for permission, wantFailures := range map[string]int{"read": 1, "metrics": 0} {
		login := admin.newUserSite("with_"+permission, permission).login
		c, err := client.Dial(t.Context(), client.Config{Addrs: []string{admin.node.Addr()}, User: login.User, Secret: login.Secret})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		res, err := c.Exec(t.Context(), wire.OpStatus, client.Stale, wire.AppendStatusAsk(nil, wire.AskCalls))
		if err != nil {
			t.Fatal(err)
		}
		status, err := wire.DecodeStatusValues(res.Values)
		if err != nil {
			t.Fatal(err)
		}
		if got := min(len(status.Calls.Failed), 1); got != wantFailures {
			t.Errorf("%s shows the failures %v", permission, status.Calls.Failed)
		}
	}
}
