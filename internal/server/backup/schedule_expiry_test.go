package backup

import (
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

const alarmScript = `local Alarm = object "alarm"
function Alarm:init() self.rung = false end
function Alarm.replicated:set(seconds) after(seconds, "ring") end
function Alarm.replicated:ring() self.rung = true end
`

// A history with an age makes an idle cluster log ticks, which remove expired sessions. They must
// not cause backups, which would displace the older ones. A tick that fires a timer must.
func TestHousekeepingCausesNoBackup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := cluster.Start(t, 3, func(_ int, cfg *node.Config) {
			cfg.Data, cfg.FS, cfg.History.Age = t.TempDir(), persist.NewMemFS(), 12*time.Second
			cfg.SetSegmentBytes(8 << 10)
		})
		c.AwaitHealthy()
		r := &scheduleCluster{T: t, store: &faultyStore{Dir: Dir(t.TempDir())}, now: noon, client: c.Dial(client.Config{})}
		for _, n := range c.Nodes {
			r.schedules = append(r.schedules, r.newSchedule(n))
		}
		cluster.Deploy(t, r.client, "alarm.lua", alarmScript)
		r.check(r.client.SetSetting(t.Context(), "session_ttl", 2))
		r.advanceAndCheck(0, "", 0)
		_, err := r.client.Call(t.Context(), "alarm", "set", 12)
		r.check(err)
		r.advanceAndCheck(time.Hour, "", 0, 60)

		for range 3 {
			before := r.awaitSettled().Index.Commit
			time.Sleep(3 * time.Second)
			if r.awaitSettled().Index.Commit == before {
				t.Fatal("the idle cluster has logged nothing")
			}
			r.advanceAndCheck(time.Hour, "", 0, 60)
		}
		time.Sleep(4 * time.Second)
		r.advanceAndCheck(time.Hour, "", 60, 300)
	})
}
