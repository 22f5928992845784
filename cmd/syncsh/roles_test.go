//go:build unix

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// requireOutput runs syncsh, which must succeed and print want.
func requireOutput(t *testing.T, want string, args ...string) {
	t.Helper()
	out, err := exec.Command("syncsh", args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), want) {
		t.Fatalf("syncsh %s: %v, want %q in:\n%s", strings.Join(args, " "), err, want, out)
	}
}

// A voter that is restarted with --observer stays a voter, and must say so.
func TestObserverFlagOnAVoter(t *testing.T) {
	data := t.TempDir()
	p := startProcess(t, "--data", data)
	p.AwaitLine(t, "msg=ready")
	p.Stop(t)
	if strings.Contains(p.Log(), "keeps its role") {
		t.Errorf("a warning without --observer:\n%s", p.Log())
	}
	startProcess(t, "--data", data, "--observer").AwaitLine(t, "keeps its role")
}

func TestTinyHistoryIsReported(t *testing.T) {
	startProcess(t, "--data", t.TempDir(), "--history", "1MB").AwaitLine(t, "may keep nothing")
}

// Commands that do something other than their names suggest must say so.
func TestUnexpectedEffectsAreReported(t *testing.T) {
	addrs := wiretest.Addrs(t, 3)
	startNodeWith(t, nil, "--name", "n1", "--addr", addrs[0], "--expect", "1").AwaitLine(t, "msg=ready")
	for i, name := range []string{"n2", "n3"} {
		startNodeWith(t, nil, "--name", name, "--addr", addrs[i+1], "--join", addrs[0]).AwaitLine(t, "msg=ready")
	}
	target := []string{"-c", addrs[0], "--timeout", wiretest.Patience.String()}
	requireOutput(t, "keeps its snapshots in memory", append([]string{"snapshot"}, target...)...)
	requireOutput(t, "promoting n3 adds a voter", append([]string{"member", "replace", "n2", "n3"}, target...)...)
}

// With --insecure, a key and users protect nothing, so the commands that suggest otherwise warn.
func TestInsecureIsReported(t *testing.T) {
	key, addr := filepath.Join(t.TempDir(), "cluster.key"), wiretest.Addrs(t, 1)[0]
	requireOutput(t, "new key", "keygen", key)
	startNodeWith(t, nil, "--name", "n1", "--addr", addr, "--expect", "1", "--key-file", key, "--insecure").AwaitLine(t, "msg=ready")
	admin := []string{"-c", addr, "--key-file", key, "--timeout", wiretest.Patience.String()}
	requireOutput(t, "n1 runs with --insecure", append([]string{"user", "add", "anna", "read"}, admin...)...)
	requireOutput(t, "anyone who can connect to n1 has full access", append([]string{"status", "--wait", wiretest.Patience.String()}, admin...)...)
}

// The node measures the snapshot interval in milliseconds. A shorter interval must not be rounded
// down to zero, which would turn timed snapshots off.
func TestSnapshotIntervalBelowOneMillisecond(t *testing.T) {
	startProcess(t, "--data", t.TempDir(), "--snapshot-interval", "500us").AwaitLine(t, "snapshot written")
}
