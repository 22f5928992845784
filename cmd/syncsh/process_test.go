//go:build unix

package main

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// startProcess starts a one-node cluster in a child process, passing args to "syncsh node". The
// process is killed when the test ends.
func startProcess(t *testing.T, args ...string) *nodetest.Process {
	t.Helper()
	return startNodeWith(t, nil, append([]string{"--name", "n1", "--addr", "127.0.0.1:0", "--expect", "1"}, args...)...)
}

// startNodeWith starts a node like startProcess, but adds the given environment variables and
// passes no default flags, except that a node without --data runs in memory.
func startNodeWith(t *testing.T, env []string, args ...string) *nodetest.Process {
	t.Helper()
	effort.Integration(t)
	if !slices.Contains(args, "--data") {
		args = append([]string{"--durability", "memory"}, args...)
	}
	p := &nodetest.Process{Name: "the node", Binary: "syncsh", Args: append([]string{"node"}, args...), Env: env}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Kill() })
	return p
}

// A starting node waits for the lock on its data directory, because a process that was just killed
// takes a moment to release that lock.
func TestStartWaitsForTheLock(t *testing.T) {
	data := filepath.Join(t.TempDir(), "d")
	lockedDir, err := persist.Open(data, persist.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer lockedDir.Close() // this only releases a lock, so the error is ignored
	p := startProcess(t, "--data", data, "--log-level", "debug")
	p.AwaitLine(t, "waiting for the data directory")
	if err := lockedDir.Close(); err != nil {
		t.Fatal(err)
	}
	p.AwaitLine(t, "msg=ready")
}

func TestDamageError(t *testing.T) {
	for err, want := range map[error]int{
		&persist.DamageError{File: "000001.wal", Offset: 64, Reason: "damaged record"}: exitUsage,
		persist.ErrFormat: exitUsage,
		luafsm.ErrBadDump: exitUsage,
		syscall.ENOSPC:    exitFailed,
		persist.ErrDead:   exitFailed,
		// The function under test, startup.DataError, leaves a permission error unchanged, so the exit
		// code is exitFailed. Such an error becomes a usage error only in startup.Error, which is
		// tested below.
		os.ErrPermission:    exitFailed,
		io.ErrUnexpectedEOF: exitFailed,
	} {
		if got := exitCode(startup.DataError(err)); got != want {
			t.Errorf("%v: exit code %d, want %d", err, got, want)
		}
	}
	for _, err := range []error{os.ErrPermission, syscall.ENOTDIR, syscall.EROFS, persist.ErrLocked, persist.ErrUnfinished, persist.ErrIdentity, syscall.EADDRINUSE} {
		if got := exitCode(startup.Error(err)); got != exitUsage {
			t.Errorf("%v at the start: exit code %d, want %d", err, got, exitUsage)
		}
	}
	if got := exitCode(startup.Error(syscall.ENOSPC)); got != exitFailed {
		t.Errorf("no space: exit code %d, want %d", got, exitFailed)
	}
}

// When a method called by a timer fails, there is no client to receive the error, so the node logs
// it.
func TestFailedTimerIsLogged(t *testing.T) {
	script := filepath.Join(t.TempDir(), "bell.lua")
	source := "local Bell = object 'bell'\nfunction Bell:init() after(0, 'ring') end\nfunction Bell.replicated:ring() error('cracked') end"
	if err := os.WriteFile(script, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	startProcess(t, "--log-level", "warn", script).AwaitLine(t, `level=WARN msg="timer failed" node=n1 object=bell method=ring index=`)
}

// If the node's process is paused by a signal, a call must time out with an unknown outcome, and
// syncsh must exit with the exit code for a timeout.
func TestExitTimeout(t *testing.T) { retryWithLongerTimeout(t, time.Second, exitsWithTimeout) }

// retryWithLongerTimeout runs a test of what happens when a timeout expires, by calling runTest
// with the timeout to use. On a slow host, the timeout may expire too early, during the test's
// setup. In that case runTest must return false, and it is called again with a longer timeout.
func retryWithLongerTimeout(t *testing.T, timeout time.Duration, runTest func(t *testing.T, timeout string) bool) {
	for ; !runTest(t, timeout.String()); timeout *= 3 {
		if timeout > patience {
			t.Fatalf("not within %v either", timeout)
		}
	}
}

func exitsWithTimeout(t *testing.T, timeout string) bool {
	p := startProcess(t, "../../scripts/counter.lua")
	ready := p.AwaitLine(t, "msg=ready")
	_, addr, _ := strings.Cut(ready, "addr=")
	addr, _, _ = strings.Cut(addr, " ")
	p.AwaitLine(t, "msg=deployed")
	// Make two calls from the same "syncsh eval" process. The first call connects and opens a
	// session before the node is paused. Without that session, the second call would never be sent,
	// and so could not time out with an unknown outcome.
	cmd := exec.Command("syncsh", "eval", "-c", addr, "--timeout", timeout, "-")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(in, "counter:inc()\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Log(cmd.Wait(), &stderr)
		return false
	}
	if !p.Freeze() {
		t.Fatal(p.Crash())
	}
	if _, err := io.WriteString(in, "counter:inc()\n"); err != nil {
		t.Fatal(err)
	}
	in.Close() // the command exits when its input ends
	err = cmd.Wait()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != exitTimeout || !strings.Contains(stderr.String(), "timeout: ") {
		t.Errorf("%v, %s; want exit code %d", err, stderr.String(), exitTimeout)
	}
	return true
}
