package shell

import (
	"context"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// World is the simulation in which a session runs: its time and its randomness. Its
// methods are called by the task whose turn it is, or by an event. A Cluster of
// such a session tries calls again itself, and calls back during a Step only.
type World interface {
	Now() time.Time
	// After calls f when d has passed, unless stop is called before.
	After(d time.Duration, f func()) (stop func())
	// Step lets the next thing happen; all tasks wait for one. It is false when
	// there is nothing more to come.
	Step() bool
	// Rand draws a number from 0 up to n-1, Float one from 0 up to 1.
	Rand(n int) int
	Float() float64
}

func (s *Session) now() time.Time {
	if w := s.conf.World; w != nil {
		return w.Now()
	}
	return time.Now()
}

// after has an event come later; f must only post.
func (s *Session) after(d time.Duration, f func()) (stop func()) {
	if w := s.conf.World; w != nil {
		return w.After(d, f)
	}
	t := time.AfterFunc(d, f)
	return func() { t.Stop() }
}

// openWorld replaces what would make two runs with the same seed differ: this
// machine's clock, its random numbers and its network.
func (s *Session) openWorld() {
	l, w := s.lua, s.conf.World
	s.sched.step = w.Step
	o := l.GetGlobal("os").(*lua.LTable)
	clock, date := o.RawGetString("time"), o.RawGetString("date")
	setFunctions(l, o, luastd.Library{
		"clock": s.luaNow,
		"time": func(l *lua.LState) int {
			if l.GetTop() == 0 {
				return Return(l, lua.LNumber(w.Now().Unix()))
			}
			return returnCall(l, clock, l.Get(1))
		},
		"date": func(l *lua.LState) int {
			format, at := strings.TrimPrefix(l.OptString(1, "%c"), "!"), l.OptNumber(2, lua.LNumber(w.Now().Unix()))
			return returnCall(l, date, lua.LString("!"+format), at) // UTC: the machine's zone is not the world's
		},
	})
	setFunctions(l, l.GetGlobal("math").(*lua.LTable), luastd.Library{"random": s.luaRandom, "randomseed": func(*lua.LState) int { return 0 }})
	none := func(l *lua.LState) int {
		l.RaiseError("http: the network is not available in a simulation; pass in the function that makes the request, and use a stub in tests")
		return 0
	}
	l.SetGlobal("http", functions(l, luastd.Library{"get": none, "post": none}))
}

// luaRandom is math.random.
func (s *Session) luaRandom(l *lua.LState) int {
	low, high := 1, 0
	switch l.GetTop() {
	case 0:
		return Return(l, lua.LNumber(s.conf.World.Float()))
	case 1:
		high = l.CheckInt(1)
	default:
		low, high = l.CheckInt(1), l.CheckInt(2)
	}
	if high < low {
		l.ArgError(1, "interval is empty")
	}
	return Return(l, lua.LNumber(low+s.conf.World.Rand(high-low+1)))
}

// Process is client code with a connection to the cluster of its own. A task
// belongs to the process of the one that started it: a timer, a callback, a
// watch. Killing a process ends them all at their next instruction.
type Process struct {
	cluster Cluster
	ctx     context.Context
	cancel  context.CancelFunc
	tasks   []*task // in the order in which they began

	changes  uint64             // asynchronous calls of replicated methods so far
	changing map[*handle]uint64 // those without an answer, numbered
}

// NewProcess returns a process with a connection.
func (s *Session) NewProcess(c Cluster) *Process {
	ctx, cancel := context.WithCancel(s.ctx)
	return &Process{cluster: c, ctx: ctx, cancel: cancel, changing: map[*handle]uint64{}}
}

// Kill ends the process. Its tasks get their turn in the order in which they
// began.
func (p *Process) Kill() {
	p.cancel()
	for _, t := range p.tasks {
		if t.waiting != 0 {
			t.resume()
		}
	}
}

// Dead tells whether it was killed.
func (p *Process) Dead() bool { return p.ctx.Err() != nil }

// metered is the context of code whose instructions are counted: the interpreter
// calls Done before each.
type metered struct {
	context.Context
	left *int
}

// bytesPerStep is how much of a text costs as much as an instruction.
const bytesPerStep = 16

// spend takes off n instructions, and tells whether there were fewer.
func (c metered) spend(n int) bool {
	*c.left = max(*c.left-n, -1) // what is far below 0 would last for too long
	return *c.left < 0
}

// spent is what Done returns once all is used up.
var spent = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (c metered) Done() <-chan struct{} {
	if *c.left--; *c.left < 0 {
		return spent
	}
	return c.Context.Done()
}

func (c metered) Err() error {
	if *c.left < 0 {
		return ErrInstructions
	}
	return c.Context.Err()
}

// Task runs f as a task and waits for its end. It is not for functions that Lua
// calls.
func (s *Session) Task(ctx context.Context, f func(l *lua.LState) error) error {
	return s.do(ctx, func(t *task) error { return f(t.thread) })
}

// As runs f as a task of a process and waits for its end; it is for functions
// that Lua calls. The error is ErrInterrupted if the process was killed.
func (s *Session) As(p *Process, f func(l *lua.LState) error) error {
	var err error
	werr := s.Wait(func(wake func()) {
		s.sched.post(func() {
			ok := s.sched.start(p, p.ctx, func(t *task) {
				if err = f(t.thread); p.Dead() {
					err = ErrInterrupted
				}
				wake()
			})
			if !ok {
				err = &LuaError{Text: "too many concurrent tasks"}
				wake()
			}
		})
	})
	if werr != nil {
		return werr
	}
	return err
}

// Spawn runs f as a task of a process that nobody waits for: its error is that of
// the session. It is for functions that Lua calls.
func (s *Session) Spawn(p *Process, where string, f func(l *lua.LState) error) {
	s.sched.post(func() { s.background(p, where, func(t *task) error { return f(t.thread) }) })
}

// Wait lets other tasks run until wake is called; it is for functions that Lua calls.
func (s *Session) Wait(begin func(wake func())) error { return s.sched.current.wait(begin) }

// Sleep lets other tasks run for a time; it is for functions that Lua calls.
func (s *Session) Sleep(d time.Duration) error {
	return s.Wait(func(wake func()) { s.after(d, wake) })
}
