// Package nodetest builds the command, and runs nodes and clusters of real processes for tests.
package nodetest

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A Process is a node that can be started, stopped and started again. Its methods are safe
// for concurrent use, and its fields may be changed between runs.
type Process struct {
	Name   string
	Binary string
	Args   []string
	Env    []string // added to the test's environment

	mu      sync.Mutex
	run     *run // the current or last run; nil until the first Start
	starts  int
	log     bytes.Buffer // standard error of all runs
	awaited int          // length of the log that AwaitLine has consumed
}

type run struct {
	cmd      *exec.Cmd
	stdin    io.Writer
	exited   chan struct{}
	expected bool // the test has caused or allowed the exit
}

func (r *run) running() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.exited:
		return false
	default:
		return true
	}
}

func (p *Process) current() *run {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.run
}

// Start starts the node unless it is running. env is added to Env for this run.
func (p *Process) Start(env ...string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.run.running() {
		return nil
	}
	r := &run{cmd: exec.Command(p.Binary, p.Args...), exited: make(chan struct{})}
	r.cmd.Env = append(append(os.Environ(), p.Env...), env...)
	r.cmd.Stderr, r.cmd.SysProcAttr = logWriter{p}, diesWithParent()
	var err error
	if r.stdin, err = r.cmd.StdinPipe(); err == nil {
		err = r.cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("starting %s: %w", p.Name, err)
	}
	p.run = r
	p.starts++
	go func() {
		r.cmd.Wait()
		close(r.exited)
	}()
	return nil
}

func (p *Process) Starts() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.starts
}

// Pid returns the process id, or 0 if the node is not running.
func (p *Process) Pid() int {
	if r := p.current(); r.running() {
		return r.cmd.Process.Pid
	}
	return 0
}

// Signal sends a signal and reports whether the node was running.
func (p *Process) Signal(s os.Signal) bool {
	r := p.current()
	return r.running() && r.cmd.Process.Signal(s) == nil
}

// Send writes a line to standard input, where a build with -tags chaos reads fault commands.
// It reports whether the node was running.
func (p *Process) Send(line string) bool {
	r := p.current()
	if !r.running() {
		return false
	}
	_, err := fmt.Fprintln(r.stdin, line)
	return err == nil
}

// AllowExit keeps the end of the current run from counting as a crash.
func (p *Process) AllowExit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.run.running() {
		p.run.expected = true
	}
}

// Crash returns an error if the node has exited although the test did not expect it to.
func (p *Process) Crash() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.run == nil || p.run.running() || p.run.expected {
		return nil
	}
	return fmt.Errorf("%s exited unexpectedly (%v): %s", p.Name, p.run.cmd.ProcessState, cause(p.log.String()))
}

// cause returns the start of the runtime's crash report, or else the end of the log.
func cause(log string) string {
	at := crashReport.FindStringIndex(log)
	if at == nil {
		return Tail(log, 3)
	}
	lines := strings.Split(log[at[0]:], "\n")
	return strings.Join(lines[:min(len(lines), 60)], "\n")
}

var crashReport = regexp.MustCompile(`(?m)^(runtime|fatal error|panic): `)

// Wait waits for the node to exit and returns its exit code. If the node does not exit in
// time, Wait fails the test and makes the node write its goroutine stacks to its log.
func (p *Process) Wait(t testing.TB) int {
	t.Helper()
	r := p.current()
	if r == nil {
		return 0
	}
	select {
	case <-r.exited:
	case <-time.After(wiretest.Patience):
		p.Signal(syscall.SIGQUIT)
		<-r.exited
		t.Errorf("%s did not exit within %v:\n%s", p.Name, wiretest.Patience, p.Log())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	r.expected = true
	return r.cmd.ProcessState.ExitCode()
}

// Stop sends SIGTERM and returns the exit code.
func (p *Process) Stop(t testing.TB) int {
	t.Helper()
	p.AllowExit()
	if !p.Signal(syscall.SIGTERM) {
		t.Fatalf("%s is not running: %s", p.Name, Tail(p.Log(), 3))
	}
	return p.Wait(t)
}

// Kill sends SIGKILL, waits for the exit, and reports whether the node was running.
func (p *Process) Kill() bool {
	r := p.current()
	p.AllowExit()
	if !p.Signal(os.Kill) {
		return false
	}
	<-r.exited
	return true
}

type logWriter struct{ p *Process }

func (w logWriter) Write(b []byte) (int, error) {
	w.p.mu.Lock()
	defer w.p.mu.Unlock()
	return w.p.log.Write(b)
}

// Log returns the standard error of all runs.
func (p *Process) Log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String()
}

// AwaitLine returns the next line of the log that contains text, skipping the lines before it.
func (p *Process) AwaitLine(t testing.TB, text string) string {
	t.Helper()
	for deadline := time.Now().Add(wiretest.Patience); ; time.Sleep(poll) {
		running := p.Pid() != 0
		if line, ok := p.nextLine(text); ok {
			return line
		}
		if !running || time.Now().After(deadline) {
			t.Fatalf("the log of %s has no further line with %q:\n%s", p.Name, text, p.Log())
		}
	}
}

func (p *Process) nextLine(text string) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for line := range strings.Lines(string(p.log.Bytes()[p.awaited:])) {
		if !strings.HasSuffix(line, "\n") {
			break
		}
		p.awaited += len(line)
		if strings.Contains(line, text) {
			return strings.TrimSuffix(line, "\n"), true
		}
	}
	return "", false
}

func Tail(s string, lines int) string {
	all := strings.Split(strings.TrimSuffix(s, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
