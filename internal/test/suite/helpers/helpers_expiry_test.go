package helpers

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

var failedCalls = regexp.MustCompile(`syncsh_calls_failed_total\{.*\} [1-9]\d*`)

// failOverAfterExpiry lets the sessions of every kind of client expire, twice. The first time, the
// next calls must not count as failures. The second time the leader freezes, and each call must
// still succeed and run once.
func failOverAfterExpiry(t *testing.T) {
	const (
		ttl           = 8 * time.Second
		expiredAfter  = ttl + 2*time.Second // the log clock counts idle time in whole seconds
		timeout       = 30 * time.Second    // as in testdata/clients/idle.*
		callsPerRound = 6                   // Go, HTTP, Lua, TypeScript, Python and asyncio
	)
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "-c", c.Connect())
	c.Syncsh("settings", "session_ttl", fmt.Sprint(ttl.Seconds()), "-c", c.Connect())
	dir, commands := clienttest.WriteClients(c, "idle")
	nodetest.CopyFile(t, "../testdata/clients/idle.lua", dir+"/idle.lua")
	commands = append(commands, []string{nodetest.Binary, "run", "--timeout", timeout.String(), "idle.lua"})

	leader := c.Node(c.AwaitHealthy(3).Leader)
	followers := slices.DeleteFunc(slices.Clone(c.Nodes), func(p *nodetest.Member) bool { return p == leader })
	addrs := []string{leader.Addr, followers[0].Addr, followers[1].Addr}
	var programs []*clienttest.Program
	for _, command := range commands {
		programs = append(programs, clienttest.StartProgram(c, dir, command, "SYNCSH_CONNECT="+strings.Join(addrs, ",")))
	}
	goClient := nodetest.Dial(t.Context(), t, client.Config{Addrs: addrs, Timeout: timeout})
	defer goClient.Close()

	callAll := func(when string) {
		var calls sync.WaitGroup
		defer calls.Wait()
		calls.Go(func() {
			if _, err := goClient.Call(t.Context(), "counter", "inc"); err != nil {
				t.Errorf("%s, Go got %v", when, err)
			}
		})
		calls.Go(func() { // without a key, a request uses a session of its node
			response, err := http.Post(fmt.Sprintf("http://%s/v1/call/counter/inc?timeout=%v", followers[0].Addr, timeout), "application/json", nil)
			if err != nil {
				t.Errorf("%s, HTTP got %v", when, err)
				return
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				t.Errorf("%s, HTTP got %s", when, response.Status)
			}
		})
		for _, p := range programs {
			p.SendLine("call")
		}
		for _, p := range programs {
			if outcome := p.ReadLine(); outcome != "ok" {
				t.Errorf("%s, %s got %s", when, p.Name, outcome)
			}
		}
	}
	callAll("at the start")

	term := c.AwaitHealthy(3).Term
	before := failureMetrics(c)
	time.Sleep(expiredAfter)
	callAll("after the expiry")
	if after := failureMetrics(c); !slices.Equal(before, after) && c.AwaitHealthy(3).Term == term {
		t.Errorf("replacing sessions has changed the failures from %v to %v", before, after)
	}

	time.Sleep(expiredAfter)
	leader.Freeze()
	callAll("in the failover")
	leader.Signal(syscall.SIGCONT)
	c.AwaitEqual(3)
	if got := c.Counter(); got != 3*callsPerRound {
		t.Errorf("the counter is %d, want %d", got, 3*callsPerRound)
	}
}

// failureMetrics returns the nodes' counts of failed calls, other than zeros.
func failureMetrics(c *nodetest.Cluster) (lines []string) {
	for _, p := range c.Nodes {
		var response clienttest.HTTPResponse
		c.Await("the metrics of "+p.Name, func() bool {
			response = clienttest.HTTPUser{Client: http.DefaultClient}.Send(c.T.Context(), "GET", "http://"+p.Addr+"/metrics", "")
			return response.Status == http.StatusOK
		})
		lines = append(lines, failedCalls.FindAllString(response.Body, -1)...)
	}
	return lines
}
