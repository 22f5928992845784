package scripts_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/scripts"
)

// These tests cover how the workers of Go and Lua explain, give up, snooze and wait out a pause.

// narrowLogin has only the methods that a worker can't do without.
const narrowLogin = "call:queue.reserve_once,queue.ack,queue.fail,queue.extend,queue.release,queue.empty"

// dialAs returns the client of a new user.
func dialAs(t *testing.T, nodes *cluster.Cluster, admin *client.Client, warnings reports, permissions ...string) *client.Client {
	secret, err := admin.AddUser(t.Context(), "worker", permissions...)
	if err != nil {
		t.Fatal(err)
	}
	return nodes.Dial(client.Config{User: "worker", Secret: secret, OnWarning: func(text string) { warnings <- text }})
}

// startQueueWithKey is like startQueue, for a cluster that enforces permissions.
func startQueueWithKey(t *testing.T) (*cluster.Cluster, *client.Client) {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(secure.NewKey().Line()), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := cluster.Start(t, 1, func(_ int, cfg *node.Config) { cfg.KeyFile = key })
	admin := nodes.Dial(client.Config{KeyFile: key})
	cluster.DeployBuiltins(t, admin, "queue")
	return nodes, admin
}

// startChooser starts a worker that takes half a second to give up the job "bad", or to snooze any other for a minute.
func startChooser(t *testing.T, kind string, c *client.Client, warnings reports) {
	const work = `local function work(value, job)
  sleep(0.5)
  if value == "bad" then job:give_up("no such user") else job:snooze(60) end
end `
	switch kind {
	case "run":
		go runLua(t.Context(), c, work+"queue:run(work, 600)", io.Discard, warnings)
	case "take":
		go runLua(t.Context(), c, work+"while true do local job = queue:take(nil, 600) work(job.value, job) end", io.Discard, warnings)
	default:
		options := client.ConsumeOptions{TTL: 10 * time.Minute, Describe: error.Error}
		go c.Consume(t.Context(), "queue", options, func(_ context.Context, job client.Job) error {
			time.Sleep(500 * time.Millisecond)
			if job.Value == "bad" {
				return client.GiveUp(errors.New("no such user"))
			}
			return client.Snooze(time.Minute)
		})
	}
}

// expectJobs compares the state, value, tries and error of all jobs.
func expectJobs(t *testing.T, c *client.Client, want string) {
	t.Helper()
	got := execLua(t, c, `local out = {}
for _, state in ipairs({"ready", "reserved", "delayed", "dead"}) do
  for _, job in ipairs(queue:details(state)) do out[#out + 1] = table.concat({state, job.value, job.tries, job.error}, " ") end
end
return table.concat(out, "; ")`)
	if got != "["+want+"]" {
		t.Errorf("got the jobs %s, want [%s]", got, want)
	}
}

func TestWorkersGiveUpAndSnooze(t *testing.T) {
	effort.Long(t)
	const asFailures = "dead bad 2; dead later 2"
	for _, test := range []struct {
		name, want string
		warnings   int // one for each method that is refused
	}{
		{"all methods", "delayed later 0; dead bad 1 no such user", 0},
		{"a full quota", "delayed later 0; dead bad 1", 0},
		{"a narrow login", asFailures, 3},
		{"an older script", asFailures, 3},
	} {
		for _, kind := range []string{"Consume", "run", "take"} {
			memnet.Run(t, kind+" with "+test.name, func(t *testing.T) {
				nodes, admin := startQueueWithKey(t)
				execLua(t, admin, `queue:configure({tries = 2}) queue:put("bad") queue:put("later")`)
				permission := "call:queue.*"
				switch test.name {
				case "a full quota":
					if err := admin.SetSetting(t.Context(), "state_bytes", 1); err != nil {
						t.Fatal(err)
					}
				case "a narrow login":
					permission = narrowLogin
				case "an older script":
					queue, _ := scripts.Get("queue.lua")
					older := strings.NewReplacer("replicated:explain(", "replicated:x(", "replicated:give_up(", "replicated:y(", "replicated:snooze(", "replicated:z(")
					cluster.Deploy(t, admin, queue.Name, older.Replace(queue.Source))
				}
				warnings := make(reports, 100)
				startChooser(t, kind, dialAs(t, nodes, admin, warnings, permission), warnings)
				time.Sleep(150 * time.Second)
				expectJobs(t, admin, test.want)
				if got := warnings.drain(); len(got) != test.warnings {
					t.Errorf("got the warnings %q, want %d", got, test.warnings)
				}
			})
		}
	}
}

// A snooze of more than a day lasts for a day, and uses no try.
func TestLongSnoozeIsShortened(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := startQueue(t)
		execLua(t, c, `queue:configure({tries = 1}) queue:put("go") queue:put("lua")`)
		stop := make(chan struct{})
		err := c.Consume(t.Context(), "queue", client.ConsumeOptions{Stop: stop}, func(context.Context, client.Job) error {
			close(stop)
			return client.Snooze(48 * time.Hour)
		})
		if err != nil {
			t.Fatal(err)
		}
		luaWorker("queue:run(function(_, job) job:snooze(172800) end)").start(t, c)
		time.Sleep(time.Second)
		expectJobs(t, c, "delayed go 0; delayed lua 0")
	})
}

// An outage begins while a job runs, and outlasts the client's timeout. The job is given up afterwards, in its first try.
func TestGivingUpOutlastsAnOutage(t *testing.T) {
	effort.Long(t)
	for _, kind := range []string{"Consume", "run"} {
		memnet.Run(t, kind, func(t *testing.T) {
			nodes, c := startQueue(t)
			execLua(t, c, `queue:put("bad")`)
			startChooser(t, kind, nodes.Dial(client.Config{}), make(reports, 100))
			time.Sleep(300 * time.Millisecond)
			network, host := memnet.Of(t), nodes.Host(0)
			network.Drop(host.Touches)
			network.Reset(host.Touches)
			time.Sleep(2 * time.Minute)
			network.Drop(nil)
			time.Sleep(time.Minute)
			expectJobs(t, c, "dead bad 1")
		})
	}
}

func TestConsumeDescribesErrors(t *testing.T) {
	secret := &fs.PathError{Op: "open", Path: "secret", Err: fs.ErrNotExist}
	memnet.Test(t, func(t *testing.T) {
		_, c := startQueue(t)
		for _, test := range []struct {
			err      error
			describe func(error) string
			want     string
		}{
			{secret, nil, "*fs.PathError"},
			{fmt.Errorf("mail: %w", client.GiveUp(fmt.Errorf("read: %w", secret))), nil, "*fs.PathError"},
			{client.RetryAfter(time.Second, secret), error.Error, secret.Error()},
			{fmt.Errorf("mail: %w", client.GiveUp(io.EOF)), error.Error, "mail: give up: EOF"},
			{errors.New("\xff" + strings.Repeat("é", 1000)), error.Error, "?" + strings.Repeat("é", 249)},
			{secret, func(error) string { return "" }, ""},
			{client.GiveUp(nil), error.Error, ""},
		} {
			execLua(t, c, `queue:configure({tries = 1}) queue:purge("dead") queue:put("job")`)
			stop := make(chan struct{})
			err := c.Consume(t.Context(), "queue", client.ConsumeOptions{Stop: stop, Describe: test.describe}, func(context.Context, client.Job) error {
				close(stop)
				return test.err
			})
			if err != nil {
				t.Fatal(err)
			}
			expectJobs(t, c, strings.TrimSpace("dead job 1 "+test.want))
		}
		if err := c.Consume(t.Context(), "queue", client.ConsumeOptions{Describe: true}, nil); client.CodeOf(err) != client.CodeBadArgument {
			t.Errorf("a Describe of another type: got %v, want bad_argument", err)
		}
	})
}

// During a pause, a listed worker writes nothing, and any other once in 5 s. Each gets its job after resume.
func TestWorkersWaitOutAPause(t *testing.T) {
	effort.Long(t)
	for name, permissions := range map[string][]string{
		"listed":                {"call:queue.*", "read"},
		"listed without read":   {"call:queue.*"},
		"unlisted":              {narrowLogin, "read"},
		"unlisted without read": {narrowLogin},
	} {
		for kind, w := range map[string]worker{"Consume": goWorker, "run": luaWorker("queue:run(function() end)")} {
			memnet.Run(t, kind+" "+name, func(t *testing.T) {
				nodes, admin := startQueueWithKey(t)
				writesMax, latency := uint64(0), 100*time.Millisecond
				if slices.Contains(permissions, narrowLogin) {
					writesMax = 30
					latency += 5 * time.Second
				}
				execLua(t, admin, `queue:pause() queue:put("job")`)
				w.start(t, dialAs(t, nodes, admin, make(reports, 100), permissions...))
				before := appliedIndex(t, admin)
				time.Sleep(2 * time.Minute)
				if writes := appliedIndex(t, admin) - before; writes > writesMax {
					t.Errorf("the pause took %d log entries, want at most %d", writes, writesMax)
				}
				expectJobs(t, admin, "ready job 0")
				execLua(t, admin, `queue:resume()`)
				time.Sleep(latency)
				expectJobs(t, admin, "")
			})
		}
	}
}

// After explain was denied, a worker doesn't even describe its errors for a minute.
func TestDeniedExplainIsSkippedForAMinute(t *testing.T) {
	effort.Long(t)
	for _, kind := range []string{"Consume", "run"} {
		memnet.Run(t, kind, func(t *testing.T) {
			nodes, admin := startQueueWithKey(t)
			c := dialAs(t, nodes, admin, make(reports, 100), narrowLogin)
			execLua(t, admin, `queue:configure({tries = 5})`)
			described := make(reports, 100)
			if kind == "run" {
				go runLua(t.Context(), c, `local problem = setmetatable({}, {__tostring = function() print("described") return "why" end})
queue:run(function(_, job) job:explain(problem) job:fail() end)`, described, io.Discard)
			} else {
				options := client.ConsumeOptions{Describe: func(error) string {
					described <- "described"
					return "why"
				}}
				go c.Consume(t.Context(), "queue", options, func(context.Context, client.Job) error { return io.EOF })
			}
			for range 2 {
				putJob(t, admin)
				time.Sleep(70 * time.Second)
				if got := described.drain(); len(got) != 1 {
					t.Errorf("a job's five tries were described %d times, want 1", len(got))
				}
			}
		})
	}
}
