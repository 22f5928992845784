package scripts_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// However many of its workers wait, a program warns once in each outage, and not in a brief one.
func TestWaitersWarnOncePerOutage(t *testing.T) {
	effort.Long(t)
	type waiter func(ctx context.Context, c *client.Client, stderr io.Writer)
	lua := func(source string) waiter {
		return func(ctx context.Context, c *client.Client, stderr io.Writer) {
			runLua(ctx, c, "for _ = 1, 2 do "+source+" end", io.Discard, stderr)
		}
	}
	for name, wait := range map[string]waiter{
		"Consume": func(ctx context.Context, c *client.Client, _ io.Writer) {
			go c.Consume(ctx, "queue", client.ConsumeOptions{}, nil)
			c.Consume(ctx, "queue", client.ConsumeOptions{}, nil)
		},
		"Hold": func(ctx context.Context, c *client.Client, _ io.Writer) {
			c.Hold(ctx, "lock", "door", client.HoldOptions{}, nil)
		},
		"queue":     lua(`queue:run(print)`),
		"scheduler": lua(`scheduler:run("report", print)`),
		"election":  lua(`election:campaign("boss", "ben")`),
	} {
		memnet.Run(t, name, func(t *testing.T) {
			nodes := cluster.Start(t, 1, nil)
			admin := nodes.Dial(client.Config{})
			cluster.DeployBuiltins(t, admin, "queue", "lock", "scheduler", "election")
			execLua(t, admin, `lock:try_acquire("door", "anna", 3600) election:stand("boss", "anna", 3600)`)
			network := memnet.Of(t)
			host := network.NewHost()
			warnings := make(reports, 100)
			c := nodes.Dial(client.Config{Dial: host.Connect, OnWarning: func(text string) { warnings <- text }})
			go wait(t.Context(), c, warnings)
			time.Sleep(time.Second)
			for _, outage := range []struct {
				length   time.Duration
				warnings int
			}{{3 * time.Second, 0}, {time.Minute, 1}, {3 * time.Second, 0}, {35 * time.Second, 1}} {
				network.Drop(host.Touches)
				network.Reset(host.Touches)
				time.Sleep(outage.length)
				network.Drop(nil)
				time.Sleep(15 * time.Second)
				got := warnings.drain()
				if len(got) != outage.warnings || (len(got) > 0 && !strings.Contains(got[0], "still waiting for the cluster")) {
					t.Errorf("an outage of %v caused the warnings %q, want %d", outage.length, got, outage.warnings)
				}
			}
		})
	}
}
