package e2e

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
	c := newCluster(t, 3)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	c.syncsh("deploy", "counter", "-c", c.connect())
	c.syncsh("settings", "session_ttl", fmt.Sprint(ttl.Seconds()), "-c", c.connect())
	dir, commands := c.writeClients("idle")
	copyFile(t, "testdata/clients/idle.lua", dir+"/idle.lua")
	commands = append(commands, []string{binary, "run", "--timeout", timeout.String(), "idle.lua"})

	leader := c.node(c.awaitHealthy(3).Leader)
	followers := slices.DeleteFunc(slices.Clone(c.nodes), func(p *process) bool { return p == leader })
	addrs := []string{leader.addr, followers[0].addr, followers[1].addr}
	var programs []*program
	for _, command := range commands {
		programs = append(programs, c.startProgram(dir, command, "SYNCSH_CONNECT="+strings.Join(addrs, ",")))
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
			response, err := http.Post(fmt.Sprintf("http://%s/v1/call/counter/inc?timeout=%v", followers[0].addr, timeout), "application/json", nil)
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
			p.sendLine("call")
		}
		for _, p := range programs {
			if outcome := p.readLine(); outcome != "ok" {
				t.Errorf("%s, %s got %s", when, p.name, outcome)
			}
		}
	}
	callAll("at the start")

	term := c.awaitHealthy(3).Term
	before := c.failureMetrics()
	time.Sleep(expiredAfter)
	callAll("after the expiry")
	if after := c.failureMetrics(); !slices.Equal(before, after) && c.awaitHealthy(3).Term == term {
		t.Errorf("replacing sessions has changed the failures from %v to %v", before, after)
	}

	time.Sleep(expiredAfter)
	leader.Freeze()
	callAll("in the failover")
	leader.Signal(syscall.SIGCONT)
	c.awaitEqual(3)
	if got := c.counter(); got != 3*callsPerRound {
		t.Errorf("the counter is %d, want %d", got, 3*callsPerRound)
	}
}

// failureMetrics returns the nodes' counts of failed calls, other than zeros.
func (c *cluster) failureMetrics() (lines []string) {
	for _, p := range c.nodes {
		var response httpResponse
		c.await("the metrics of "+p.Name, func() bool {
			response = httpUser{client: http.DefaultClient}.send(c.t.Context(), "GET", "http://"+p.addr+"/metrics", "")
			return response.status == http.StatusOK
		})
		lines = append(lines, failedCalls.FindAllString(response.body, -1)...)
	}
	return lines
}
