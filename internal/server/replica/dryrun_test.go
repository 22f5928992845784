package replica

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Calls continue while a deploy is with the linter. A second deploy waits for its turn.
func TestCallsPassTheLinter(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	leader := c.leader()
	leader.slowLint = true
	var ids []uint64
	for _, source := range []string{"object 'first'", "object 'second'"} {
		c.request(leader.id, wire.Request{Op: wire.OpDeploy, Payload: command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "a.lua", Source: source}})})
		ids = append(ids, c.lastRequestID)
	}
	for i, id := range ids {
		c.inc(leader.id)
		if _, answered := leader.responses[id]; answered || len(leader.unlinted) != i+1 {
			t.Fatalf("deploy %d: answered is %v, and the linter has got %d", i, answered, len(leader.unlinted))
		}
		d := leader.unlinted[i]
		d.Lint(nil)
		leader.r.Tried(d)
		c.settle()
		if res, answered := leader.responses[id]; !answered || res.Code != command.CodeOK {
			t.Fatalf("deploy %d: got %+v", i, res)
		}
	}
	c.wantCounter(leader.id, wire.Linearizable, 2)
}

// The leader stops a deploy at a risk even if the cluster's data has stayed at the machine version of release 0.16,
// whose leaders didn't.
func TestRiskStopsDeployAtAnOldMachineVersion(t *testing.T) {
	c := newTestClusterAt(t, 14, 3, 0)
	typo := command.Script{Name: "counter.lua", Source: counterScript + "function Counter.query:total() return amuont end"}
	deploy := wire.Request{Op: wire.OpDeploy, Payload: command.AppendDeploy(nil, 0, 0, []command.Script{typo})}
	if res, _ := c.request(2, deploy); !strings.Contains(res.Message, "[unknown-name]") {
		t.Errorf("got %+v, want a refusal for unknown-name", res)
	}
	deploy.Ignore = "unknown-name"
	if res, answered := c.request(2, deploy); !answered || res.Code != command.CodeOK {
		t.Errorf("with the risk accepted: answered is %v, and the result %+v", answered, res)
	}
	if got := c.leader().r.Applied().Version; got != 14 {
		t.Errorf("the machine version is %d, want 14", got)
	}
}

// A slowDeploy makes attempts at a deploy, whose dry runs last until the test finishes them.
type slowDeploy struct {
	c       *testCluster
	leader  *member
	session uint64
	payload []byte
}

func newSlowDeploy(t *testing.T, source string) *slowDeploy {
	c := newTestCluster(t, 3, 0)
	d := &slowDeploy{c: c, leader: c.leader(), session: 77}
	d.payload = command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "a.lua", Source: source}})
	c.mustRequest(d.leader.id, wire.OpPropose, command.AppendOpenChosen(nil, d.session, uint64(d.leader.r.Applied().Index)))
	d.leader.slowLint = true
	return d
}

// attempt sends the deploy with a timeout of one second, and returns the request's id.
func (d *slowDeploy) attempt(serial, acked uint64) uint64 {
	d.c.request(d.leader.id, wire.Request{Op: wire.OpDeploy, TimeoutMs: 1000, Payload: command.AppendIn(nil, d.payload, d.session, serial, acked)})
	return d.c.lastRequestID
}

func (d *slowDeploy) finish() {
	run := d.leader.unlinted[len(d.leader.unlinted)-1]
	run.Lint(nil)
	d.leader.r.Tried(run)
	d.c.settle()
}

func (d *slowDeploy) want(request uint64, succeeds bool, dryRuns int) {
	d.c.t.Helper()
	if res, answered := d.leader.responses[request]; !answered || (res.Code == command.CodeOK) != succeeds {
		d.c.t.Errorf("request %d: answered %v, %+v; want success to be %v", request, answered, res, succeeds)
	}
	if got := len(d.leader.unlinted); got != dryRuns {
		d.c.t.Errorf("got %d dry runs, want %d", got, dryRuns)
	}
}

const failingScript = "local A = object 'a' function A:init() error('no') end"

// A retry gets the result of the first attempt's dry run, whether it arrives before or just after the end.
func TestRetriesShareADryRun(t *testing.T) {
	for source, succeeds := range map[string]bool{"object 'a'": true, failingScript: false} {
		for _, late := range []bool{false, true} {
			d := newSlowDeploy(t, source)
			d.attempt(2, 0)
			d.c.tickN(2 * ticksPerSecond)
			if late {
				d.finish()
			}
			retry := d.attempt(2, 1)
			if !late {
				d.finish()
			}
			d.want(retry, succeeds, 1)
			d.c.tickN(3 * ticksPerSecond)
			if held := d.leader.r.dryRuns.Backlog; held != (Backlog{}) {
				t.Errorf("the dry runs still hold %+v", held)
			}
		}
	}
}

// A client that has seen a deploy's error may fix the cause, and repeat the same request.
func TestDeployIsTriedAgainAfterItsError(t *testing.T) {
	d := newSlowDeploy(t, failingScript)
	for i := range 2 {
		request := d.attempt(1, 0)
		d.finish()
		d.want(request, false, i+1)
	}
}

// A dry run without the new indexes says nothing about a retry that finds them complete.
func TestRetryIsTriedWithItsIndexes(t *testing.T) {
	const methods = "\nfunction A:init() self.rows = {} for i = 1, 8000 do self.rows[i] = {n = i} end end"
	d := newSlowDeploy(t, `local A = object "a"`+methods)
	d.attempt(1, 0)
	d.finish()
	indexed := `local A = object("a", {indexes = {rows = {by_n = {"n"}}}})` + methods
	d.payload = command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "a.lua", Source: indexed}})
	first := d.attempt(2, 1)
	d.finish()
	d.want(first, false, 2)

	d.c.tickN(ticksPerSecond / 2)
	retry := d.attempt(2, 1)
	if got := len(d.leader.unlinted); got != 3 {
		t.Fatalf("got %d dry runs, want a third for the retry", got)
	}
	d.finish()
	d.want(retry, true, 3)
}

func TestExpiredDeployGetsNoDryRun(t *testing.T) {
	d := newSlowDeploy(t, "object 'a'")
	d.attempt(1, 0)
	second := d.attempt(2, 0)
	d.c.tickN(2 * ticksPerSecond)
	d.finish()
	d.want(second, false, 1)
}
