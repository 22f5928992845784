package cluster

import (
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

var (
	scanRows  = flag.Int("scan", 0, "run TestSchemaScan on so many rows without a memory limit, instead of a full quota in 256 MiB")
	scanNodes = flag.Int("scan.nodes", 3, "the number of nodes for TestSchemaScan")
)

// typedAccounts is the script accounts with a schema, in which cents have the given type.
func typedAccounts(cents string) []client.Script {
	const classes = "---@alias Accounts {rows: table<string, {id: integer, owner: string, cents: %s, opened: number, currency: string}>}\n"
	source := strings.Replace(nodetest.AccountsScript, `object "accounts"`, `object("accounts", {schema = "Accounts"})`, 1)
	return []client.Script{{Name: "accounts.lua", Source: fmt.Sprintf(classes, cents) + source}}
}

// TestSchemaScan declares a schema for a large table, beside a client that keeps calling. No node may die, hold an
// election or raise an alarm for that. It prints the figures of docs/reference/BENCHMARKS.md.
func TestSchemaScan(t *testing.T) {
	effort.Rotate(t, 3)
	const batch = 2000
	ctx := t.Context()
	c := nodetest.NewCluster(t, *scanNodes)
	for _, p := range c.Nodes {
		if *scanRows == 0 {
			p.LimitMemory(256)
		}
	}
	c.StartAll()
	c.AwaitHealthy(*scanNodes)
	c.Syncsh("deploy", "counter", "-c", c.Connect())
	cl := c.Dial(ctx)
	defer cl.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, _, err := cl.Deploy(ctx, []client.Script{{Name: "accounts.lua", Source: nodetest.AccountsScript}})
	must(err)
	must(increment(t, cl)) // its number takes no more room later
	rows := 0
	for ; *scanRows == 0 || rows < *scanRows; rows += batch {
		_, err := cl.Call(ctx, "accounts", "add", rows+1, rows+batch)
		if client.CodeOf(err) == client.CodeBudget {
			break
		}
		must(err)
	}
	leader := c.Node(c.AwaitEqual(*scanNodes).Leader)
	must(cl.Use(ctx, leader.Addr))
	_, err = cl.Snapshot(ctx) // or an automatic one might fall into the measurement
	must(err)
	before, err := cl.NodeStatus(ctx)
	must(err)
	logged := map[*nodetest.Member]int{}
	for _, p := range c.Nodes {
		logged[p] = len(p.Log())
	}

	// Every row is wrong for this class, so the report is as long as it can be.
	if _, err := cl.Check(ctx, typedAccounts("string")); len(command.ListedMismatches(err)) != 10_000 {
		t.Errorf("the dry run returns %v, want 10,000 mismatches", err)
	}
	if _, err := cl.Check(ctx, typedAccounts("integer")); err != nil {
		advice := regexp.MustCompile(`settings deploy_instructions (\d+)`).FindStringSubmatch(err.Error())
		if advice == nil {
			t.Fatal(err)
		}
		enough, _ := strconv.ParseFloat(advice[1], 64)
		must(cl.SetSetting(ctx, "deploy_instructions", enough))
		fmt.Printf("%d rows: deploy_instructions %s\n", rows, advice[1])
	}
	cpu := leader.CPUTime(t)
	pause := slowestCallDuring(c, func() error {
		_, _, err := cl.Deploy(ctx, typedAccounts("integer"))
		return err
	})
	cpu = leader.CPUTime(t) - cpu

	c.AwaitEqual(*scanNodes)
	after, err := cl.NodeStatus(ctx)
	must(err)
	if after.Term != before.Term {
		t.Errorf("the term has changed from %d to %d", before.Term, after.Term)
	}
	for _, p := range c.Nodes {
		for line := range strings.Lines(p.Log()[logged[p]:]) {
			if strings.Contains(line, "msg=alarm") && !strings.Contains(line, "state_quota") {
				t.Errorf("%s: %s", p.Name, line)
			}
		}
	}
	fmt.Printf("%d rows: slowest call %.2f s; the leader's CPU %.2f s, and peak %d MiB\n", rows, pause.Seconds(), cpu.Seconds(), leader.PeakMiB(t))
	if *scanRows > 0 {
		_, err = cl.Snapshot(ctx)
		must(err)
		leader.Kill()
		leader.MustStart(t)
		c.AwaitEqual(*scanNodes)
		restart := leader.CPUTime(t)
		fmt.Printf("%d rows: a restart takes %.2f s of CPU, and the deploy %.2f of that\n", rows, restart.Seconds(), cpu.Seconds()/restart.Seconds())
	}
}

func increment(t *testing.T, cl *client.Client) error {
	_, err := cl.Call(t.Context(), "counter", "inc")
	return err
}

// slowestCallDuring runs a function, and meanwhile calls the counter every 10 ms.
func slowestCallDuring(c *nodetest.Cluster, run func() error) (slowest time.Duration) {
	caller := c.Dial(c.T.Context())
	defer caller.Close()
	done := make(chan error, 1)
	go func() { done <- run() }()
	for len(done) == 0 {
		began := time.Now()
		if err := increment(c.T, caller); err != nil {
			c.T.Error(err)
		}
		slowest = max(slowest, time.Since(began))
		time.Sleep(10 * time.Millisecond)
	}
	if err := <-done; err != nil {
		c.T.Fatal(err)
	}
	return slowest
}
