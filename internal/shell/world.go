package shell

import (
	"context"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/wire"
)

// A World is a simulation that supplies a session's time and randomness. Its methods are
// called from the running task or a scheduler event. A simulated Cluster must retry calls
// itself, and may invoke callbacks only during Step.
type World interface {
	Now() time.Time
	// After calls f once d has elapsed, unless stop is called first.
	After(d time.Duration, f func()) (stop func())
	// Step runs the next simulated event, or returns false if there is none. It is called
	// when all tasks are waiting.
	Step() bool
	// Rand returns a random integer in [0, n), and Float a random number in [0, 1).
	Rand(n int) int
	Float() float64
}

func (s *Session) now() time.Time {
	if w := s.conf.World; w != nil {
		return w.Now()
	}
	return time.Now()
}

// after calls f once d has elapsed in real or simulated time. f must only post an event.
func (s *Session) after(d time.Duration, f func()) (stop func()) {
	if w := s.conf.World; w != nil {
		return w.After(d, f)
	}
	t := time.AfterFunc(d, f)
	return func() { t.Stop() }
}

// openWorld replaces the host's clock, time zone and network, so that runs with the
// same seed are identical.
func (s *Session) openWorld() {
	l, w := s.lua, s.conf.World
	s.sched.step = w.Step
	o := l.GetGlobal("os").(*lua.LTable)
	date := o.RawGetString("date")
	setFunctions(l, o, luastd.Library{
		"clock": s.luaNow,
		"date": func(l *lua.LState) int {
			format, at := strings.TrimPrefix(l.OptString(1, "%c"), "!"), l.OptNumber(2, lua.LNumber(w.Now().Unix()))
			return dialect.ReturnCall(l, date, lua.LString("!"+format), at) // use UTC, independent of the host's time zone
		},
	})
	none := func(l *lua.LState) int {
		l.RaiseError("http: the network is not available in a simulation; pass the request function as an argument so that tests can stub it")
		return 0
	}
	l.SetGlobal("http", functions(l, luastd.Library{"get": none, "post": none}))
}

// A Process is a group of tasks with its own connection to the cluster. Timers, callbacks
// and watches belong to the process of the task that started them. Killing a process stops
// all its tasks at their next instruction.
type Process struct {
	*process
	cluster Cluster
	acting  bool // it is a view from acting_as
}

// process is the state that a Process shares with its views, which act for a user.
type process struct {
	ctx    context.Context
	cancel context.CancelFunc
	tasks  []*task // in start order

	changes  uint64             // number of asynchronous writes started
	changing map[*handle]uint64 // asynchronous writes in flight, with their sequence numbers
	written  uint64             // log index of the last write that has returned

	// unreadable is the object whose watch was denied last. A helper that waits repeatedly
	// then asks for signals at once, instead of filling the node's log with refusals.
	unreadable string
}

// NewProcess returns a process that sends its requests to c.
func (s *Session) NewProcess(c Cluster) *Process {
	ctx, cancel := context.WithCancel(s.ctx)
	return &Process{process: &process{ctx: ctx, cancel: cancel, changing: map[*handle]uint64{}}, cluster: c}
}

// noteResult records the result of a request, for the live queries that must reflect it.
func (p *process) noteResult(op wire.Op, r command.Result) {
	if op == wire.OpPropose || op == wire.OpDeploy {
		p.written = max(p.written, r.Index)
	}
}

// Kill cancels the process and resumes its waiting tasks in start order.
func (p *Process) Kill() {
	p.cancel()
	for _, t := range p.tasks {
		if t.waiting != 0 {
			t.resume()
		}
	}
}

// Unfinished returns the functions of a live process's pending one-shot timers, and those of
// the timers and callbacks that it is running, in no particular order. It must be called
// from a task.
func (s *Session) Unfinished(p *Process) (out []*lua.LFunction) {
	if p.Dead() {
		return nil
	}
	for t := range s.work.timers {
		if t.proc.process == p.process && t.period == 0 {
			out = append(out, t.fn)
		}
	}
	for _, t := range p.tasks {
		if t.running != nil {
			out = append(out, t.running)
		}
	}
	return out
}

// UnfinishedCalls returns the positions of the asynchronous calls of local methods that a process
// is running. It must be called from a task.
func (s *Session) UnfinishedCalls(p *Process) (out []dialect.Position) {
	for _, t := range p.tasks {
		if h := t.local; h != nil {
			out = append(out, h.place)
		}
	}
	return out
}

// Watching returns the callbacks of the live processes' watches, in no particular order. It must
// be called from a task.
func (s *Session) Watching() (out []*lua.LFunction) {
	for w := range s.work.watches {
		if w.proc.Dead() {
			continue
		}
		for _, fn := range []*lua.LFunction{w.fn, w.onError} {
			if fn != nil {
				out = append(out, fn)
			}
		}
	}
	return out
}

// Main returns the process that runs the session's inputs.
func (s *Session) Main() *Process { return s.main }

// Dead reports whether the process was killed.
func (p *Process) Dead() bool { return p.ctx.Err() != nil }

// Task runs f as a task and waits for it. It must not be called from Lua code.
func (s *Session) Task(ctx context.Context, f func(l *lua.LState) error) error {
	return s.do(ctx, func(t *task) error { return f(t.thread) })
}

// As runs f as a task of process p and waits for it. It returns clierr.ErrInterrupted if p was
// killed. As must be called from a function that Lua invoked.
func (s *Session) As(p *Process, f func(l *lua.LState) error) error {
	var err error
	werr := s.Wait(func(wake func()) {
		s.sched.post(func() {
			ok := s.sched.start(p, p.ctx, func(t *task) {
				err = f(t.thread)
				if p.Dead() {
					err = clierr.ErrInterrupted
				}
				wake()
			})
			if !ok {
				err = errTooManyTasks
				wake()
			}
		})
	})
	if werr != nil {
		return werr
	}
	return err
}

// Spawn runs f as a background task of process p. An error from f is handled like a
// callback's error. Spawn must be called from a function that Lua invoked.
func (s *Session) Spawn(p *Process, where string, f func(l *lua.LState) error) {
	s.sched.post(func() { s.background(p, where, func(t *task) error { return f(t.thread) }) })
}

// Wait lets other tasks run until wake is called. It must be called from a function that
// Lua invoked.
func (s *Session) Wait(begin func(wake func())) error { return s.sched.current.wait(begin) }

// Sleep lets other tasks run for d. It must be called from a function that Lua invoked.
func (s *Session) Sleep(d time.Duration) error {
	return s.Wait(func(wake func()) { s.after(d, wake) })
}
