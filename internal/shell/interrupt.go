package shell

import (
	"context"
	"errors"
	"slices"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// cleanupTimeout limits how long an interrupted task runs its cleanups, all of them together.
const cleanupTimeout = 5 * time.Second

// A cleanup is a function that a task calls if it is interrupted.
type cleanup struct {
	task *task
	proc *Process // it acts for the same user as the code that registered it
	fn   *lua.LFunction
}

// luaOnInterrupt implements os.on_interrupt(f).
func (s *Session) luaOnInterrupt(l *lua.LState) int {
	s.must(l, s.mayChange("os.on_interrupt"))
	t := s.sched.current
	c := &cleanup{task: t, proc: t.proc, fn: l.CheckFunction(1)}
	t.cleanups = append(t.cleanups, c)
	return Return(l, s.newHandle(&handle{cleanup: c}))
}

func (c *cleanup) stop() {
	c.task.cleanups = slices.DeleteFunc(c.task.cleanups, func(x *cleanup) bool { return x == c })
}

// cleanUp is the last step of a task. It runs the task's cleanups if it was interrupted.
func (s *Session) cleanUp(t *task) {
	if len(t.cleanups) == 0 {
		return
	}
	crashed := s.conf.World != nil && t.proc.Dead() // a simulation kills a process without notice
	if errors.Is(t.ctx.Err(), context.Canceled) && !crashed {
		t.cleaning = true
		s.runCleanups(t)
		t.cleaning = false
	}
	t.cleanups = nil
	for _, wake := range s.work.afterCleanup {
		wake()
	}
	s.work.afterCleanup = nil
}

// runCleanups runs the cleanups of an interrupted task, the newest first.
func (s *Session) runCleanups(t *task) {
	parent := context.Background()
	if s.conf.World != nil { // it stands still once the session is closed
		parent = t.proc.ctx
	}
	ctx, cancel := context.WithTimeout(parent, cleanupTimeout)
	defer cancel()
	t.setContext(ctx)

	// If the interrupted call is being retried, it could otherwise run after the call that undoes it.
	t.awaitUnanswered()
	for _, c := range slices.Backward(slices.Clone(t.cleanups)) {
		t.proc = c.proc
		err := t.callBack(c.fn)
		if err != nil && ctx.Err() != nil {
			s.Report(diag.New(diag.UnfinishedTask, "the cleanup after the interrupt did not finish within %v", cleanupTimeout))
			return
		}
		if err != nil {
			s.Report(diag.New(diag.LostError, "the cleanup after the interrupt failed: %s", luatext.ErrorText(s.luaError(err), false)))
		}
	}
}

// awaitUnanswered waits for the end of the replicated call that was interrupted, if there is one,
// or until the task is cancelled.
func (t *task) awaitUnanswered() {
	answered := t.unanswered
	if answered == nil {
		return
	}
	_ = t.wait(func(wake func()) { // the task's next instruction fails too
		go func() {
			<-answered
			wake()
		}()
	})
}

// awaitCleanups waits until the interrupted tasks have run their cleanups. Otherwise the next input
// could take a lock, and the cleanup of an earlier wait for it would release it.
func (s *Session) awaitCleanups(t *task) error {
	pending := func(other *task) bool {
		return other.cleaning || (len(other.cleanups) > 0 && other.ctx.Err() != nil)
	}
	for slices.ContainsFunc(t.proc.tasks, pending) {
		err := t.wait(func(wake func()) { s.work.afterCleanup = append(s.work.afterCleanup, wake) })
		if err != nil {
			return err
		}
	}
	return nil
}
