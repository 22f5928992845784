//go:build linux

package cluster

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A node whose memory is limited by ulimit -d can fill its default state quota, and can then still
// take a snapshot and restart.
func TestFullStateSnapshotsAndRestarts(t *testing.T) {
	effort.Rotate(t, 3)
	const memory, quota = 320 << 20, 80 << 20
	// wantStateBytes is the expected size of the state in bytes when the quota is full. It is the
	// overhead of the object and its field "rows", plus the data from 83 calls of the method "add".
	// Each call adds 100 strings of 10,000 bytes, with 64 bytes of overhead per string. The
	// strings' numeric suffixes take another 192 bytes per call.
	const wantStateBytes = 128 + 64 + 4 + 128 + 83*(100*(64+10_000)+192)
	c := nodetest.NewCluster(t, 1)
	p := c.Nodes[0]
	script := filepath.Join(c.Dir, "big.lua")
	p.Binary = filepath.Join(c.Dir, "limited")
	for name, text := range map[string]string{
		p.Binary: fmt.Sprintf("#!/bin/sh\nulimit -d %d\nGOMAXPROCS=2 exec %q \"$@\"\n", memory>>10, nodetest.Binary),
		script: `local B = object "big"
function B:init() self.rows = {} end
function B.replicated:add() for i = 1, 100 do self.rows[#self.rows + 1] = ("x"):rep(10000) .. i end end
function B.replicated:halve() for i = #self.rows, #self.rows / 2, -1 do self.rows[i] = nil end end
function B.query:count() return #self.rows end`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	run := func(want string, args ...string) {
		t.Helper()
		if out, _ := c.Command(append(args, "-c", p.Addr)...).CombinedOutput(); !strings.Contains(string(out), want) {
			t.Fatalf("syncsh %v: no %q in\n%s", args, want, out)
		}
	}
	p.MustStart(t)
	c.AwaitHealthy(1)
	c.Await("the default quota", func() bool { return c.Status().State.Quota == quota })
	run("big", "deploy", script)
	run("state_bytes can't give more than", "eval", "for i = 1, 1000 do big:add() end")
	c.Await("the alarm", func() bool { return len(c.Status().Nodes[0].Alarms) > 0 })
	run("ALARM state_quota", "status")
	c.Await("the size of the object", func() bool { return c.Status().State.Objects[0].Bytes == wantStateBytes })
	run("state 79.7 MiB of 80.0 MiB (99 %): big 79.7 MiB", "status")

	res, err := http.Get("http://" + p.Addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	metrics, _ := io.ReadAll(res.Body)
	for _, want := range []string{fmt.Sprint(`syncsh_object_bytes{object="big"} `, wantStateBytes), fmt.Sprint("syncsh_state_quota_bytes ", quota), "syncsh_state_bytes 8354", "syncsh_state_packed 0"} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("no %q in the metrics", want)
		}
	}

	backup := filepath.Join(c.Dir, "full.snap")
	c.Syncsh("snapshot", "-c", p.Addr)
	c.Syncsh("backup", backup, "-c", p.Addr)
	for _, path := range []string{backup, p.Data} {
		if out := c.Syncsh("inspect", path); !strings.Contains(out, fmt.Sprint(wantStateBytes)) {
			t.Errorf("inspect %s lacks the size of the object:\n%s", path, out)
		}
	}
	p.Kill()
	p.MustStart(t)
	c.Await("the restart", func() bool { s := c.Status(); return s != nil && s.Leader != "" })
	run("8300", "call", "big", "count")
	run("state_bytes", "call", "big", "add")
	c.Syncsh("call", "big", "halve", "-c", p.Addr)
	c.Syncsh("call", "big", "add", "-c", p.Addr)
	c.Await("the end of the alarm", func() bool { return c.Status().Healthy })
}

// A quota below the default packs the state, which status and the metrics show.
func TestPackingIsVisible(t *testing.T) {
	effort.Rotate(t, 3)
	c := nodetest.NewCluster(t, 1)
	p := c.Nodes[0]
	p.MustStart(t)
	c.AwaitHealthy(1)
	c.Await("the default quota", func() bool { return c.Status().State.Quota > 0 })
	c.Syncsh("deploy", "list", "-c", p.Addr)
	c.Syncsh("exec", "for i = 1, 10000 do list:append({id = i}) end", "-c", p.Addr)
	c.Syncsh("settings", "state_bytes", "1000000", "-c", p.Addr)
	c.Await("packing", func() bool { return c.Status().State.Packed })
	if status := c.Syncsh("status", "-c", p.Addr); !strings.Contains(status, "%), packed") {
		t.Errorf("the status doesn't show that the state is packed:\n%s", status)
	}
	res, err := http.Get("http://" + p.Addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if metrics, _ := io.ReadAll(res.Body); !strings.Contains(string(metrics), "\nsyncsh_state_packed 1\n") {
		t.Errorf("the metrics don't show that the state is packed:\n%s", metrics)
	}
}
