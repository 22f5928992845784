package dryrun

import (
	"bytes"
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/server/memory"
)

// runInChild is like run, in a child process. An error must fail the dry run.
func (j job) runInChild(ctx context.Context, snapshot io.Reader, progress func(steps int64)) (outcome, error) {
	killsBefore := memory.Kills()
	var stderr strings.Builder
	child, stdout, err := j.start(ctx, snapshot, &stderr)
	if err != nil {
		return untried(fmt.Errorf("failed to start a process for the trial: %w", err)), nil
	}
	var last update
	updates := gob.NewDecoder(stdout)
	for updates.Decode(&last) == nil && last.Outcome == nil {
		progress(last.Steps)
	}
	stdout.Close() // ends a child whose output is unreadable
	end := earlyEnd{err: child.Wait()}
	if last.Outcome != nil {
		return *last.Outcome, nil
	}
	if child.ProcessState != nil {
		end.signal = child.ProcessState.Sys().(syscall.WaitStatus).Signal()
	}
	end.stderr = stderr.String()
	end.kernelKilled = memory.Kills() > killsBefore
	return end.outcome()
}

func (j job) start(ctx context.Context, snapshot io.Reader, stderr io.Writer) (child *exec.Cmd, stdout io.ReadCloser, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(j); err != nil {
		return nil, nil, err
	}
	child = exec.CommandContext(ctx, self, childArg)
	child.Args[0] = os.Args[0]
	child.Stdin = io.MultiReader(&encoded, snapshot)
	child.Stderr = stderr
	if stdout, err = child.StdoutPipe(); err != nil {
		return nil, nil, err
	}
	return child, stdout, child.Start()
}

// An earlyEnd describes a child that has ended without an outcome.
type earlyEnd struct {
	err          error
	signal       syscall.Signal
	stderr       string
	kernelKilled bool // meanwhile the kernel has killed some process for lack of memory
}

// refusedMemory matches what Go's runtime prints when the system refuses it memory. The runtime does not check
// all of its own allocations, and then reports a bare SIGSEGV. Any other code would panic instead.
var refusedMemory = lazyregexp.New(`(?m)^(fatal error|runtime).*(out of memory|cannot allocate memory|failed to create new OS thread|pthread_create failed)|\ASIGSEGV`)

// outcome excuses only a lack of memory. A bug might stop the nodes too, and an interruption, which may reach
// the child first or alone, must not let --strict deploy.
func (e earlyEnd) outcome() (outcome, error) {
	switch {
	case e.signal == syscall.SIGINT:
		return outcome{}, clierr.ErrInterrupted
	case e.signal == syscall.SIGKILL && e.kernelKilled, refusedMemory.MatchString(e.stderr):
		return untried(space.Shortage()), nil
	}
	return outcome{}, fmt.Errorf("the trial on a copy of the state ended early: %v\n%s", e.err, e.stderr)
}
