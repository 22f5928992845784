package shell

import (
	"context"
	"slices"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// tasksMax bounds the tasks that exist at once, each with a Lua stack of its own.
const tasksMax = 4096

// writePatience is how long a task may spend in writes before the others get a turn.
// Writes that don't block thus keep a task's output together.
const writePatience = 100 * time.Millisecond

// scheduler lets tasks take turns on one Lua state. Events run one after the
// other on its goroutine; an event that starts or continues a task lasts until
// that task waits or ends, so exactly one of them touches the Lua state.
type scheduler struct {
	lua *lua.LState

	mu     sync.Mutex
	events []func()
	wake   chan struct{} // capacity 1: events is not empty

	parked  chan struct{} // the task that had its turn waits or ended
	current *task         // whose turn it is
	free    []*task       // ended, to be used again: a Lua stack takes 100 KB
	tasks   int           // running or waiting

	step func() bool // has the next event of a simulation happen; nil: real time
	left *int        // instructions that may still be executed; nil: any number
}

// task is a piece of client code with a goroutine and a Lua thread of its own.
type task struct {
	sched   *scheduler
	thread  *lua.LState
	proc    *Process
	ctx     context.Context // ends the task; its Lua code stops at the next instruction
	job     func(*task)
	turn    chan struct{}
	waiting uint64 // number of the wait it is in; 0: none
	waits   uint64 // waits so far
	resume  func() // ends the wait
	ended   bool
	renewal bool      // its calls renew a lease; see wire.Renewal
	times   callTimes // of the calls it has made, while they are measured
	// looked is how long it took to learn of the objects: the call that needed it has so
	// much less time.
	looked time.Duration

	patience time.Duration // what is left of writePatience in this turn
	watchdog *time.Timer   // ends the turn on the task's behalf during mayBlock
	// unconfirmed is set when the task was interrupted while waiting for the response to a write.
	unconfirmed bool

	unread   []*field           // of the expressions that it is evaluating
	printed  *lua.FunctionProto // the input that it runs, which may return a field
	returned bool               // that input left through a return that ends its script
}

func newScheduler(l *lua.LState) *scheduler {
	return &scheduler{lua: l, wake: make(chan struct{}, 1), parked: make(chan struct{})}
}

// post appends an event. It may be called from any goroutine.
func (s *scheduler) post(f func()) {
	s.mu.Lock()
	s.events = append(s.events, f)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// run carries out events until ctx ends; then it ends the free tasks.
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
		if len(events) > 0 || s.step != nil && s.tasks > 0 && ctx.Err() == nil && s.step() {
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
			// The contexts of waiting tasks have ended too: each will post an event.
			<-s.wake
		}
	}
}

// start begins a task; to be called by an event. job runs on the task's
// goroutine, with the Lua state to itself until it waits.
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
	if s.left != nil {
		ctx = metered{ctx, s.left}
	}
	t.job, t.proc, t.ctx, t.ended, t.looked = job, p, ctx, false, 0
	t.unread, t.printed, t.unconfirmed = nil, nil, false
	p.tasks = append(p.tasks, t)
	t.thread.SetContext(ctx)
	s.resumeTask(t)
	return true
}

func (t *task) loop() {
	for range t.turn {
		t.sched.lua.G.CurrentThread = t.thread
		t.job(t)
		t.job, t.ended = nil, true
		t.sched.parked <- struct{}{}
	}
}

// resumeTask runs t until it waits or ends.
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

// wait lets other tasks run until wake is called (from any goroutine, also during
// begin) or the task is ended.
func (t *task) wait(begin func(wake func())) error {
	if t.ctx.Err() != nil {
		return ErrInterrupted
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
	// A coroutine may be what waits: the other tasks have their own.
	thread := t.sched.lua.G.CurrentThread
	t.sched.parked <- struct{}{}
	<-t.turn
	t.sched.lua.G.CurrentThread = thread
	if t.ctx.Err() != nil {
		return ErrInterrupted
	}
	return nil
}

// block calls f, which blocks in the operating system, while other tasks run. f must not
// touch the Lua state or the session. In a simulation no time passes and nothing else runs.
func (t *task) block(f func()) {
	t.patience = 0
	t.mayBlock(f)
}

// mayBlock is like block for an f that usually returns at once: other tasks run only
// once the task's patience is used up.
func (t *task) mayBlock(f func()) {
	s := t.sched
	if s.step != nil {
		f()
		return
	}
	thread, began, patient := s.lua.G.CurrentThread, time.Now(), t.patience > 0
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
