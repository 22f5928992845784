package scripts_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// A worker runs until the test ends, or until it fails.
type worker func(t *testing.T, c *client.Client) error

func goWorker(t *testing.T, c *client.Client) error {
	return c.Consume(t.Context(), "queue", client.ConsumeOptions{}, func(context.Context, client.Job) error { return nil })
}

func luaWorker(source string) worker {
	return func(t *testing.T, c *client.Client) error {
		return runLua(t.Context(), c, source, io.Discard, io.Discard)
	}
}

// start gives the worker a second to begin, and returns a channel for its error.
func (w worker) start(t *testing.T, c *client.Client) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- w(t, c) }()
	time.Sleep(time.Second)
	return ended
}

func startQueue(t *testing.T) (*cluster.Cluster, *client.Client) {
	nodes := cluster.Start(t, 1, nil)
	c := nodes.Dial(client.Config{})
	cluster.DeployBuiltins(t, c, "queue")
	return nodes, c
}

func putJob(t *testing.T, c *client.Client) {
	if _, err := c.Call(t.Context(), "queue", "put", "job"); err != nil {
		t.Fatal(err)
	}
}

// awaitTaken waits until a worker has taken all jobs.
func awaitTaken(t *testing.T, c *client.Client, ended <-chan error) {
	t.Helper()
	cluster.Eventually(t, func() error {
		if len(ended) > 0 {
			t.Fatalf("the worker has ended: %v", <-ended)
		}
		if ready, err := c.Get(t.Context(), "queue", "ready_count"); ready != int64(0) {
			return fmt.Errorf("%v jobs are ready: %v", ready, err)
		}
		return nil
	})
}

// The quota is full, and other reservations have used up what they may take beyond it.
func TestWorkersWaitForRoom(t *testing.T) {
	effort.Long(t)
	for name, w := range map[string]worker{"Consume": goWorker, "take": luaWorker("while true do queue:take():ack() end")} {
		memnet.Run(t, name, func(t *testing.T) {
			nodes, c := startQueue(t)
			const jobs = 400
			for range jobs {
				putJob(t, c)
			}
			err := c.SetSetting(t.Context(), "state_bytes", 1)
			for i := 0; err == nil && i < jobs; i++ {
				_, err = c.Call(t.Context(), "queue", "reserve_once", fmt.Sprintf("%0256d", i), 3600)
			}
			if client.CodeOf(err) != client.CodeBudget {
				t.Fatalf("got %v, want a full quota", err)
			}
			for range 2 { // these are smaller, and may still fit
				c.Call(t.Context(), "queue", "reserve", 3600)
			}
			warnings := make(chan string, 100)
			ended := w.start(t, nodes.Dial(client.Config{OnWarning: func(text string) { warnings <- text }}))
			time.Sleep(35 * time.Second)
			if err := c.SetSetting(t.Context(), "state_bytes", 0); err != nil {
				t.Fatal(err)
			}
			awaitTaken(t, c, ended)
			if name == "Consume" && len(warnings) != 1 {
				t.Errorf("got %d warnings, want 1", len(warnings))
			}
		})
	}
}

func TestWorkersEndAtAMethodsOwnBudget(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := cluster.Start(t, 1, nil).Dial(client.Config{})
		cluster.Deploy(t, c, "queue.lua", `local Q = object "queue" function Q.replicated:reserve_once(key, seconds) while true do end end`)
		if ended := worker(goWorker).start(t, c); len(ended) == 0 || client.CodeOf(<-ended) != client.CodeBudget {
			t.Error("Consume has not ended with the method's error")
		}
	})
}

func TestLuaWorkersNoticeAReplacedCluster(t *testing.T) {
	effort.Long(t)
	for name, source := range map[string]string{
		"idle":      "queue:run(function() end)",
		"busy":      "queue:run(function() sleep(1.5) end)",
		"scheduler": "scheduler:run('report', function() end)",
	} {
		memnet.Run(t, name, func(t *testing.T) {
			nodes, c := startQueue(t)
			if name == "scheduler" {
				cluster.DeployBuiltins(t, c, name)
			}
			putJob(t, c)
			ended := luaWorker(source).start(t, c)
			nodes.Restart(0)
			time.Sleep(client.DefaultTimeout + time.Second)
			if len(ended) == 0 {
				t.Fatal("the worker is still running after its timeout")
			}
			if err := <-ended; client.CodeOf(err) != client.CodeNoLeader || !strings.Contains(fmt.Sprint(err), "it belongs to cluster") {
				t.Errorf("got %v, want a no_leader error that names the other cluster", err)
			}
		})
	}
}

// One of a worker's addresses has always belonged to another cluster. An outage of its own is still just that.
func TestWorkersOutlastAnOutageBesideAnotherCluster(t *testing.T) {
	effort.Long(t)
	for name, w := range map[string]worker{"Consume": goWorker, "run": luaWorker("queue:run(function() end)")} {
		memnet.Run(t, name, func(t *testing.T) {
			nodes, c := startQueue(t)
			stranger := cluster.Start(t, 1, nil)
			ended := w.start(t, nodes.Dial(client.Config{Addrs: []string{nodes.Addrs[0], stranger.Addrs[0]}}))
			network, host := memnet.Of(t), nodes.Host(0)
			network.Drop(host.Touches)
			network.Reset(host.Touches)
			time.Sleep(time.Minute)
			network.Drop(nil)
			putJob(t, c)
			awaitTaken(t, c, ended)
		})
	}
}
