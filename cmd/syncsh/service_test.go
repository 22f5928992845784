//go:build unix

package main

import (
	"bufio"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// serverCommands returns the arguments of a node, and those of a gateway for a running cluster.
func serverCommands(t *testing.T) map[string][]string {
	addr := wiretest.Addrs(t, 1)[0]
	key := filepath.Join(t.TempDir(), "cluster.key")
	requireOutput(t, "new key", "keygen", key)
	startProcess(t, "--addr", addr, "--key-file", key).AwaitLine(t, "msg=ready")
	login, err := exec.Command("syncsh", "user", "add", "site", "call:counter.inc", "as:visitor:*", "-c", addr, "--key-file", key, "--timeout", patience.String()).Output()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("SYNCSH_CONNECT", strings.TrimSpace(string(login)))
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	return map[string][]string{
		"node":    {"node", "--name", "n1", "--addr", "127.0.0.1:0", "--expect", "1", "--durability", "memory"},
		"gateway": {"gateway", "--audience", "notes", "--secret-file", secret, "--addr", "127.0.0.1:0"},
	}
}

// startServer runs a command in a session of its own, and returns the address at which it is ready.
// If terminal is not nil, it becomes the session's controlling terminal.
func startServer(t *testing.T, cmd *exec.Cmd, terminal *os.File) (addr string) {
	t.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if terminal != nil {
		cmd.Stdin = terminal
		cmd.SysProcAttr.Setctty = true
	}
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	stuck := time.AfterFunc(patience, func() { cmd.Process.Kill() })
	t.Cleanup(func() {
		stuck.Stop()
		cmd.Process.Kill()
	})
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if _, rest, ready := strings.Cut(lines.Text(), "msg=ready"); ready {
			_, addr, _ = strings.Cut(rest, "addr=")
			addr, _, _ = strings.Cut(addr, " ")
			return addr
		}
	}
	t.Fatalf("%v ended before it was ready: %v", cmd.Args, cmd.Wait())
	return ""
}

// requireServing checks that the server responds to several probes, and then stops gracefully.
func requireServing(t *testing.T, cmd *exec.Cmd, addr string) {
	t.Helper()
	for range 10 {
		time.Sleep(20 * time.Millisecond)
		response, err := http.Get("http://" + addr + "/livez")
		if err != nil {
			t.Fatalf("it has stopped serving: %v", err)
		}
		response.Body.Close()
	}
	cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		t.Fatalf("after SIGTERM: %v, want exit code 0", err)
	}
}

// A service keeps serving after SIGHUP. A server in a terminal ends with it, unless it runs under nohup.
func TestHangup(t *testing.T) {
	effort.Integration(t)
	closeTerminal := func(t *testing.T, cmd *exec.Cmd) (addr string) {
		master, terminal, err := pty.Open()
		if err != nil {
			t.Skipf("no pseudo-terminal here: %v", err)
		}
		defer master.Close()
		defer terminal.Close()
		return startServer(t, cmd, terminal)
	}
	for name, args := range serverCommands(t) {
		t.Run(name+" as a service", func(t *testing.T) {
			cmd := exec.Command("syncsh", args...)
			addr := startServer(t, cmd, nil)
			cmd.Process.Signal(syscall.SIGHUP)
			requireServing(t, cmd, addr)
		})
		t.Run(name+" in a terminal", func(t *testing.T) {
			cmd := exec.Command("syncsh", args...)
			closeTerminal(t, cmd)
			cmd.Wait() // the status is checked below
			if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL {
				t.Fatal("it has outlived its terminal")
			}
		})
		t.Run(name+" under nohup", func(t *testing.T) {
			cmd := exec.Command("nohup", append([]string{"syncsh"}, args...)...)
			requireServing(t, cmd, closeTerminal(t, cmd))
		})
	}
}
