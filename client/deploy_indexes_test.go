package client_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/progress"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// slowIndex has no entries, but its build takes a step for each row of slowShop.
const slowIndex = `slow = {"absent", "text", "list[]"}`

func slowShop(rows int, indexes string) []client.Script {
	return []client.Script{{Name: "shop.lua", Source: fmt.Sprintf(`local S = object("shop", {indexes = {rows = {%s}}})
function S:init()
  self.rows = {}
  for id = 1, %d do
    self.rows[id] = {text = ("\0"):rep(2500), list = {}}
    for i = 1, 40 do self.rows[id].list[i] = i end
  end
end
function S.query:count(name) return table.with_index(self, name):count() end`, indexes, rows)}}
}

// onProgress runs a function when a deploy first reports its progress. The deploy waits for it.
type onProgress struct{ run func() }

func (p *onProgress) Write(line []byte) (int, error) {
	if p.run != nil {
		p.run()
		p.run = nil
	}
	return len(line), nil
}

// A deploy outlasts its timeout while the build advances, even if the leader dies with one of its attempts.
func TestDeployAwaitsIndexes(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const rows, timeout = 150, 6 * time.Second
		nodes := cluster.Start(t, 3, nil)
		nodes.AwaitHealthy()
		c, leader := nodes.Dial(client.Config{Timeout: timeout}), nodes.Leader()
		_, _, err := c.Deploy(t.Context(), slowShop(rows, ""))
		check(err)
		memnet.Of(t).Delay(func(memnet.Packet) time.Duration { return 40 * time.Millisecond })
		began := time.Now()
		ctx := progress.With(t.Context(), &onProgress{nodes.Host(leader).Freeze})
		if _, _, err := c.Deploy(ctx, slowShop(rows, slowIndex)); err != nil || time.Since(began) < 2*timeout {
			t.Fatalf("got %v after %v, want success after more than %v", err, time.Since(began), 2*timeout)
		}
		_, err = c.Query(t.Context(), "shop", "count", "slow")
		check(err)
	})
}

// A deploy that stalls until the cluster has forgotten it still doesn't overwrite a later one.
func TestWaitingDeployKeepsLaterOne(t *testing.T) {
	for later, want := range map[string]error{" ": client.ErrConflict, slowIndex: nil} {
		memnet.Run(t, fmt.Sprint(want), func(t *testing.T) {
			c := cluster.Start(t, 1, nil).Dial(client.Config{})
			_, _, err := c.Deploy(t.Context(), slowShop(3, ""))
			check(err)
			ctx := progress.With(t.Context(), &onProgress{func() {
				_, _, err := c.Deploy(t.Context(), slowShop(3, later))
				check(err)
				time.Sleep(70 * time.Second)
			}})
			if _, _, err := c.Deploy(ctx, slowShop(3, slowIndex)); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

// Once the client has reported the conflict, its user can deploy the same scripts at once.
func TestOvertakenDeployCanBeMadeAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := cluster.Start(t, 1, nil).Dial(client.Config{})
		_, _, err := c.Deploy(t.Context(), slowShop(3, ""))
		check(err)
		ctx := progress.With(t.Context(), &onProgress{func() {
			_, _, err := c.Deploy(t.Context(), slowShop(3, " "))
			check(err)
		}})
		for _, want := range []error{client.ErrConflict, nil} {
			if _, _, err := c.Deploy(ctx, slowShop(3, slowIndex)); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
	})
}

// A deploy that fails after its build leaves nothing behind.
func TestFailedDeployFreesIndexes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := cluster.Start(t, 1, nil).Dial(client.Config{})
		usage := func() int64 {
			time.Sleep(time.Second)
			status, err := c.NodeStatus(t.Context())
			check(err)
			return status.State.Bytes
		}
		_, _, err := c.Deploy(t.Context(), slowShop(3, ""))
		check(err)
		before := usage()
		_, _, err = c.Deploy(t.Context(), slowShop(3, slowIndex+`, text = {"text", unique = true}`))
		if after := usage(); !strings.Contains(fmt.Sprint(err), "rows 1 and 2") || after != before {
			t.Errorf("got %v and %d bytes, want the duplicate rows and %d bytes", err, after, before)
		}
	})
}
