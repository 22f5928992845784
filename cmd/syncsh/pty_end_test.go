//go:build unix

package main

import (
	"bytes"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/term"

	"github.com/syncsh/syncsh/internal/secure"
)

// checkExit waits for the terminal's process to exit, and checks that its exit code is one of
// codes and that it has restored the terminal's settings.
func (p *terminalUser) checkExit(cmd *exec.Cmd, codes ...int) {
	p.t.Helper()
	// Kill the process if it hangs. The check of its exit code then fails.
	defer time.AfterFunc(patience, func() { cmd.Process.Kill() }).Stop()
	cmd.Wait() // the error is ignored because the exit code is checked below
	if got := cmd.ProcessState.ExitCode(); !slices.Contains(codes, got) {
		p.t.Fatalf("exit code %d, want one of %v", got, codes)
	}
	fresh, tty, err := pty.Open()
	if err != nil {
		p.t.Fatal(err)
	}
	defer fresh.Close()
	defer tty.Close()
	want, err := term.GetState(int(fresh.Fd()))
	if err != nil {
		p.t.Fatal(err)
	}
	got, err := term.GetState(int(p.tty.Fd()))
	if err != nil {
		p.t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		p.t.Errorf("the terminal is left as %+v, was %+v", got, want)
	}
}

// When the REPL receives a termination signal, at its prompt or while running code, it must restore
// the terminal's settings and remove its temporary directories.
func TestTerminalOnSignal(t *testing.T) {
	for _, k := range []struct {
		name, keys, wantOutput string
		signal                 syscall.Signal
		args                   []string
	}{
		{"at the prompt", "counter:inc(", "counter:inc(", syscall.SIGTERM, nil},
		{"while it runs", "print('be' .. 'gun') sleep(1000)\r", "begun", syscall.SIGTERM, nil},
		{"the terminal is gone", "counter:inc(", "counter:inc(", syscall.SIGHUP, []string{"dev", "--nodes", "1"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("TMPDIR", dir)
			p, cmd := startREPL(t, k.args...)
			p.awaitText("> ")
			p.typeKeys(k.keys)
			p.awaitText(k.wantOutput)
			if err := cmd.Process.Signal(k.signal); err != nil {
				t.Fatal(err)
			}
			p.checkExit(cmd, 128+int(k.signal))
			if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
				t.Errorf("left behind: %v, %v", left, err)
			}
		})
	}
}

// A secret typed at a terminal is not echoed, and Ctrl-C restores the terminal.
func TestLoginAtTerminal(t *testing.T) {
	secret := secure.NewSecret().String()
	p, cmd := startREPL(t, "login")
	p.awaitText("connection string: ")
	p.typeKeys("syncsh://anna:" + secret + "@nowhere\r")
	p.await(func() bool { return bytes.Contains(p.unmatched, []byte("nowhere: expected host:port")) }, func() string { return string(p.unmatched) })
	p.checkExit(cmd, exitUsage)
	if bytes.Contains(p.unmatched, []byte(secret)) {
		t.Errorf("the secret is shown: %s", p.unmatched)
	}
	p, cmd = startREPL(t, "login")
	p.awaitText("connection string: ")
	p.typeKeys("\x03")
	p.checkExit(cmd, exitInterrupted)
}

// Leaving the REPL reports a call in flight that fails, and doesn't wait for timers.
func TestTerminalReportsUnfinishedWork(t *testing.T) {
	p, cmd := startREPL(t)
	p.awaitText("> ")
	p.typeKeys("after(1000, print) counter.async:add('x')\r.quit\r")
	p.awaitText("by: expected number")
	p.checkExit(cmd, 0)
}

// A timer that never yields does not keep the REPL from exiting.
func TestTerminalExitsDespiteBusyTimer(t *testing.T) {
	p, cmd := startREPL(t)
	p.awaitText("> ")
	p.typeKeys("after(0.5, function() print('be' .. 'gun') while true do end end)\r")
	p.awaitText("begun")
	p.typeKeys("\x04")
	p.awaitText("outcome is unknown")
	p.checkExit(cmd, 0)
}
