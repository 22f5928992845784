//go:build unix

package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The node notifies the service manager when it is ready and when it stops.
func TestNotify(t *testing.T) {
	names := []string{filepath.Join(t.TempDir(), "notify")}
	if runtime.GOOS == "linux" {
		names = append(names, fmt.Sprintf("@syncsh-test-%d", syscall.Getpid()))
	}
	for _, name := range names {
		l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		told := func(want string) {
			t.Helper()
			b := make([]byte, 100)
			// The error is ignored: if the socket is unusable, the Read below fails too.
			l.SetReadDeadline(time.Now().Add(patience))
			n, err := l.Read(b)
			for err == nil && bytes.HasPrefix(b[:n], []byte("STATUS=")) {
				n, err = l.Read(b)
			}
			if err != nil || string(b[:n]) != want {
				t.Fatalf("%s: %q, %v; want %s", name, b[:n], err, want)
			}
		}
		t.Setenv("NOTIFY_SOCKET", name)
		p := startProcess(t)
		told("READY=1")
		if !p.Signal(syscall.SIGTERM) {
			t.Fatal(p.Crash())
		}
		told("STOPPING=1")
	}
}

// The node logs a warning about settings that are valid but probably
// unintended.
func TestNodeWarnsAboutSettings(t *testing.T) {
	dir := t.TempDir()
	configVariable, configDir := wiretest.ConfigUnder(dir)
	t.Setenv(configVariable, dir)
	key := filepath.Join(dir, "cluster.key")
	for file, text := range map[string]string{key: secure.NewKey().Line(), filepath.Join(configDir, "syncsh/logins"): "syncsh://anna@10.0.0.1:7400\n"} {
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	p := startProcess(t, "--key-file", key)
	p.AwaitLine(t, "the key file is accessible to all users on this host; run chmod o= "+key)
	p.AwaitLine(t, "commands without -c connect to the saved login's cluster, not to this node")
}

// A quota that the node can't hold is refused. The limit that the refusal names gets no warning from doctor.
func TestQuotaBeyondTheNode(t *testing.T) {
	t.Parallel()
	p := startProcess(t)
	addr := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(p.AwaitLine(t, "msg=ready"))
	out, err := exec.Command("syncsh", "settings", "state_bytes", "99999999999999", "-c", addr).CombinedOutput()
	limit := regexp.MustCompile(`the voters hold at most (\d+) bytes, because`).FindSubmatch(out)
	if err == nil || limit == nil {
		t.Fatalf("got %v and\n%s", err, out)
	}
	requireOutput(t, string(limit[1]), "settings", "state_bytes", string(limit[1]), "-c", addr, "--json")
	if out, _ := exec.Command("syncsh", "doctor", "-c", addr).CombinedOutput(); strings.Contains(string(out), "the limits add up") || strings.Contains(string(out), "quota_lowered") {
		t.Errorf("doctor printed\n%s", out)
	}
}

// A node that was bootstrapped alone doesn't wait for others when it restarts with a larger
// --expect, and says so.
func TestExpectOnASoleVoter(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "n1")
	for _, expect := range []string{"1", "1", "3"} {
		p := startNodeWith(t, nil, "--name", "n1", "--addr", "127.0.0.1:0", "--data", data, "--expect", expect)
		p.AwaitLine(t, "msg=ready")
		p.Stop(t)
		if warned := strings.Contains(p.Log(), `WARN msg="--expect is ignored: this node is the only voter`); warned != (expect == "3") {
			t.Errorf("with --expect %s, the node logged\n%s", expect, p.Log())
		}
	}
}
