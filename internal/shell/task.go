package shell

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// tasksMax bounds the number of concurrent tasks, each of which has its own Lua stack.
const tasksMax = 4096

var errTooManyTasks = &luatext.LuaError{Text: fmt.Sprintf("too many concurrent tasks (limit %d)", tasksMax)}

// writePatience is how long a task may spend in blocking writes before other tasks run. If
// a task yielded on every write, its output would be interleaved with that of other tasks.
const writePatience = 100 * time.Millisecond

// A scheduler runs tasks cooperatively on one Lua state. Events run sequentially on its
// goroutine. An event that starts or resumes a task blocks until the task waits or ends, so
// only one goroutine uses the Lua state at a time.
type scheduler struct {
	lua *lua.LState

	mu     sync.Mutex
	events []func()
	wake   chan struct{} // capacity 1; signals that the event queue is not empty

	parked  chan struct{} // signalled when the running task waits or ends
	current *task         // the running task
	free    []*task       // finished tasks, kept for reuse since a Lua stack takes 100 KB
	tasks   int           // number of running or waiting tasks

	step func() bool // advances the simulation by one event; nil in real time
	left *int        // remaining instruction budget; nil if unlimited

	cleanUp func(*task) // the last step of each task
}

// A task runs client code on its own goroutine and Lua thread.
type task struct {
	sched   *scheduler
	thread  *lua.LState
	proc    *Process
	ctx     context.Context // cancellation stops the Lua code at the next instruction
	job     func(*task)
	running *lua.LFunction // the timer function or callback that the task is running, if any
	local   *handle        // the asynchronous call of a local method that the task is running, if any
	turn    chan struct{}
	waiting uint64 // sequence number of the current wait, or 0
	waits   uint64 // number of waits so far
	resume  func() // ends the current wait
	ended   bool
	renewal bool              // the task's calls renew a lease; see wire.Renewal
	dryRun  bool              // the task evaluates an .explain command, so it may not change the state
	times   luatext.CallTimes // timings of the task's calls, when Session.Timing is set
	// looked is the time spent fetching the catalog. It is deducted from the timeout of the
	// call that needed the catalog.
	looked time.Duration
	// tracing is valid during a dry run, and nil unless that is .trace or .profile.
	tracing *command.TraceOptions

	patience time.Duration // unused part of writePatience; reset when the task resumes
	watchdog *time.Timer   // lets other tasks run if mayBlock takes too long
	// unconfirmed is set if the task was interrupted while a replicated call was in flight.
	unconfirmed bool
	unanswered  chan struct{} // closed when that call has ended

	cleanups []*cleanup // from os.on_interrupt, the oldest first
	cleaning bool       // the task was interrupted, and is running them

	unread   []*field // unread fields in the expressions being evaluated
	printed  printedInput
	returned bool // the input executed a return that ends the script
}

// A printedInput is the REPL input that a task runs. Its result may be printed in pages.
type printedInput struct {
	proto   *lua.FunctionProto
	entries int // the most that the first page needs
	// lastRange, if not nil, receives each call of table.range on a large table in the state.
	lastRange *stateRange
	// lastSelected, if not nil, receives each call of a selection's :range.
	lastSelected *selectedRange
}

func newScheduler(l *lua.LState) *scheduler {
	return &scheduler{lua: l, wake: make(chan struct{}, 1), parked: make(chan struct{})}
}

// post queues an event. It may be called from any goroutine.
func (s *scheduler) post(f func()) {
	s.mu.Lock()
	s.events = append(s.events, f)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// run executes events until ctx is done and all tasks have ended. It then stops the
// goroutines of the tasks that were kept for reuse.
func (s *scheduler) run(ctx context.Context, after func()) {
	for {
		s.mu.Lock()
		events := s.events
		s.events = nil
		s.mu.Unlock()
		for _, f := range events {
			f()
		}
		after()
		if len(events) > 0 {
			continue
		}
		if s.step != nil && s.tasks > 0 && ctx.Err() == nil && s.step() {
			continue
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			if s.tasks == 0 {
				for _, t := range s.free {
					close(t.turn)
				}
				return
			}
			// Waiting tasks have been cancelled too, so each will post an event.
			<-s.wake
		}
	}
}

// start runs job in a new task, or returns false if there are too many tasks. It must be
// called from an event. The job has exclusive use of the Lua state until it waits.
func (s *scheduler) start(p *Process, ctx context.Context, job func(*task)) bool {
	if s.tasks >= tasksMax {
		return false
	}
	s.tasks++
	var t *task
	if n := len(s.free); n > 0 {
		t, s.free = s.free[n-1], s.free[:n-1]
	} else {
		thread, _ := s.lua.NewThread()
		t = &task{sched: s, thread: thread, turn: make(chan struct{})}
		go t.loop()
	}
	t.job = job
	t.proc = p
	t.ended = false
	t.looked = 0
	t.unread = nil
	t.printed = printedInput{}
	t.unconfirmed = false
	t.unanswered = nil
	p.tasks = append(p.tasks, t)
	t.setContext(ctx)
	s.resumeTask(t)
	return true
}

func (t *task) setContext(ctx context.Context) {
	if left := t.sched.left; left != nil {
		ctx = dialect.WithBudget(ctx, left)
	}
	t.ctx = ctx
	t.thread.SetContext(ctx)
}

func (t *task) loop() {
	for range t.turn {
		t.sched.lua.G.CurrentThread = t.thread
		t.job(t)
		t.sched.cleanUp(t)
		t.job, t.ended = nil, true
		t.sched.parked <- struct{}{}
	}
}

// callBack calls a timer's function or a callback, and discards its results.
func (t *task) callBack(fn *lua.LFunction, args ...lua.LValue) error {
	t.running = fn
	defer func() { t.running = nil }()
	_, err := Call(t.thread, fn, args...)
	return err
}

func (s *scheduler) resumeTask(t *task) {
	s.current, t.patience = t, writePatience
	t.turn <- struct{}{}
	<-s.parked
	s.current = nil
	if t.ended {
		s.tasks--
		t.proc.tasks = slices.DeleteFunc(t.proc.tasks, func(x *task) bool { return x == t })
		s.free = append(s.free, t)
	}
}

// wait lets other tasks run until the wake callback is called or the task is cancelled. Any
// goroutine may call wake, even before the begin function returns.
func (t *task) wait(begin func(wake func())) error {
	if t.ctx.Err() != nil {
		return clierr.ErrInterrupted
	}
	t.waits++
	number := t.waits
	t.waiting = number
	resume := func() {
		t.sched.post(func() {
			if t.waiting == number {
				t.waiting = 0
				t.sched.resumeTask(t)
			}
		})
	}
	t.resume = resume
	begin(resume)
	stop := context.AfterFunc(t.ctx, resume)
	defer stop()
	// Save CurrentThread, which may be a coroutine, because other tasks overwrite it.
	thread := t.sched.lua.G.CurrentThread
	t.sched.parked <- struct{}{}
	<-t.turn
	t.sched.lua.G.CurrentThread = thread
	if t.ctx.Err() != nil {
		return clierr.ErrInterrupted
	}
	return nil
}

// block lets other tasks run while it calls f, which may block in the operating system. f
// must not touch the Lua state or the session. In a simulation, block simply calls f.
func (t *task) block(f func()) {
	t.patience = 0
	t.mayBlock(f)
}

// mayBlock is like block, for a function that usually returns immediately. Other tasks run
// only after the task has spent writePatience in such calls.
func (t *task) mayBlock(f func()) {
	s := t.sched
	if s.step != nil {
		f()
		return
	}
	thread := s.lua.G.CurrentThread
	began := time.Now()
	patient := t.patience > 0
	switch {
	case !patient:
		s.parked <- struct{}{}
	case t.watchdog == nil:
		t.watchdog = time.AfterFunc(t.patience, func() { s.parked <- struct{}{} })
	default:
		t.watchdog.Reset(t.patience)
	}
	f()
	if patient && t.watchdog.Stop() {
		t.patience -= time.Since(began)
		return
	}
	s.post(func() { s.resumeTask(t) })
	<-t.turn
	s.lua.G.CurrentThread = thread
}
