package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

func listScript(options string) []client.Script {
	return []client.Script{{Name: "list.lua", Source: `---@alias List {items: integer[]}
local List = object("list", {` + options + `})
function List:init() self.items = {} for i = 1, 82000 do self.items[i] = i end end
function List.replicated:touch() end`}}
}

// A scan takes 40 s, in a requested dry run, in the deploy's own, and then on every member. Calls wait for it, but
// the leader stays, and every node is ready and has no alarm.
func TestLongScanIsNoFault(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := cluster.Start(t, 3, func(_ int, cfg *node.Config) {
			cfg.DuringScans(func() { time.Sleep(time.Second) })
		})
		nodes.AwaitHealthy()
		patient := nodes.Dial(client.Config{Timeout: 5 * time.Minute})
		cluster.Deploy(t, patient, "list.lua", listScript("")[0].Source)
		time.Sleep(15 * time.Second) // leadership moves only to a voter that has been healthy for a while
		leader := nodes.Leader()
		var observers []*client.Client
		for _, addr := range nodes.Addrs {
			observers = append(observers, nodes.Dial(client.Config{Addrs: []string{addr}}))
		}

		began := time.Now()
		done := make(chan error, 1)
		time.AfterFunc(time.Second, func() { patient.Call(t.Context(), "list", "touch") }) // the followers get ahead
		go func() {
			_, err := patient.Check(t.Context(), listScript(`schema = "List"`))
			if err == nil {
				_, _, err = patient.Deploy(t.Context(), listScript(`schema = "List"`))
			}
			done <- err
		}()
		for len(done) == 0 && !t.Failed() {
			time.Sleep(time.Second)
			for _, observer := range observers {
				s, err := observer.NodeStatus(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				if len(s.Alarms) > 0 || s.NotReady != "" {
					t.Errorf("after %v: alarms %v, not ready: %q", time.Since(began), s.Alarms, s.NotReady)
				}
			}
		}
		if err := <-done; err != nil || time.Since(began) < 2*time.Minute || nodes.Leader() != leader {
			t.Errorf("got %v after %v, and leader %d; want success after three scans, and leader %d", err, time.Since(began), nodes.Leader(), leader)
		}
	})
}

// A suspended schema raises an alarm on every node, until its script is deployed again.
func TestSuspendedSchemaRaisesAnAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := cluster.Start(t, 3, nil)
		nodes.AwaitHealthy()
		c := nodes.Dial(client.Config{})
		awaitAlarms := func(want string) {
			t.Helper()
			for _, addr := range nodes.Addrs {
				observer := nodes.Dial(client.Config{Addrs: []string{addr}})
				cluster.Eventually(t, func() error {
					s, err := observer.NodeStatus(t.Context())
					if err == nil && !strings.HasSuffix(fmt.Sprint(s.Alarms), want) {
						err = fmt.Errorf("alarms %v, want %s", s.Alarms, want)
					}
					return err
				})
			}
		}
		typed := listScript(`schema = "List"`)
		cluster.Deploy(t, c, "list.lua", listScript("")[0].Source)
		if _, err := c.Exec(t.Context(), wire.OpDeploy, client.Linearizable, command.AppendSuspend(nil, nil, typed)); err != nil {
			t.Fatal(err)
		}
		awaitAlarms("wrong data can be stored: list.lua 1}]")
		cluster.Deploy(t, c, "list.lua", typed[0].Source)
		awaitAlarms("[]")
	})
}
