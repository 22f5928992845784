package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// upgradeAlarm returns the text of a node's alarm upgrade_blocked, or "" if no node has one.
func upgradeAlarm(s *client.Status) string {
	for _, n := range s.Nodes {
		if i := slices.IndexFunc(n.Alarms, func(a client.Alarm) bool { return a.Name == wire.AlarmUpgradeBlocked }); i >= 0 {
			return n.Alarms[i].Text
		}
	}
	return ""
}

// An upgrade that would change a module's pcall raises an alarm, whose advice lets it finish. The alarm ends
// while a member is rolled back, since the scripts are then not what holds the version back.
func TestBlockedUpgradeRaisesAnAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := cluster.Start(t, 3, func(_ int, cfg *node.Config) {
			cfg.Data = t.TempDir()
			cfg.SupportMachineVersion(14)
		})
		restart := func(version int, members ...int) {
			for _, i := range members {
				nodes.Configs[i].SupportMachineVersion(version)
				nodes.Restart(i)
				cluster.AwaitReady(t, nodes.Nodes[i])
			}
		}
		c := nodes.Dial(client.Config{})
		deploy := func(objects ...string) {
			scripts := []client.Script{{Name: "try.lua", Source: `return function(f) return pcall(f) end`}}
			for _, name := range objects {
				scripts = append(scripts, client.Script{Name: name + ".lua", Source: `local try = require "try"
local O = object "` + name + `" -- syncsh: ignore changed-pcall
function O.replicated:run() return try(error) end`})
			}
			if _, _, err := c.Deploy(t.Context(), scripts); err != nil {
				t.Fatal(err)
			}
		}
		awaitAlarm := func() {
			nodes.AwaitStatus("an alarm that names bank.lua", func(s *client.Status) bool {
				return s.Machine == 15 && strings.HasSuffix(upgradeAlarm(s), "even unchanged: bank.lua")
			})
		}
		deploy("bank", "shop")
		restart(15, 0, 1, 2)
		nodes.AwaitStatus("machine version 15", func(s *client.Status) bool { return s.Machine == 15 })
		deploy("shop")
		restart(luafsm.MachineVersion, 0, 1, 2)
		awaitAlarm()

		follower := (nodes.Leader() + 1) % 3
		restart(15, follower)
		time.Sleep(15 * time.Second)
		if s, err := c.Status(t.Context()); err != nil || upgradeAlarm(s) != "" {
			t.Errorf("after a member's rollback: got the status %+v, %v; want no alarm", s, err)
		}
		restart(luafsm.MachineVersion, follower)
		awaitAlarm()

		deploy("bank")
		nodes.AwaitHealthy()
	})
}
