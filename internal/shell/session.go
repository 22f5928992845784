package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// Config configures a Session.
type Config struct {
	Cluster Cluster
	User    string        // the login that Cluster uses, if any
	Timeout time.Duration // per call; 0 means the default
	Mode    wire.Mode     // read consistency mode
	JSON    bool          // results are printed as JSON
	Out     io.Writer     // receives results and print output
	Err     io.Writer     // receives warnings, and errors from timers and callbacks at the REPL
	// Report, if set, receives the diagnostics about client code, instead of Err.
	Report func(diag.Diagnostic)
	// Policy names the diagnostics to ignore.
	Policy diag.Policy
	// If KeepGoing is set, timer and callback errors are printed but are not fatal.
	KeepGoing bool
	// Pretty formats results for a terminal. If nil, each value is printed on one line.
	Pretty *luatext.Pretty
	// World is the simulation that the session runs in, if any.
	World World
	// WorldOut, if set, replaces standard output for io.write in a World.
	WorldOut io.Writer
	// Instructions limits how many Lua instructions the session may run. 0 means no limit.
	Instructions int
	// Open, if set, is called before any code runs, to define additional globals.
	Open func(s *Session, l *lua.LState)
}

// A Session runs client-side Lua with a cluster's objects as globals.
type Session struct {
	conf  Config
	sched *scheduler
	lua   *lua.LState
	errorMeta, proxyMeta, fieldMeta,
	asyncMeta, handleMeta *lua.LTable

	ctx    context.Context
	cancel context.CancelFunc
	main   *Process
	done   chan struct{} // closed when the scheduler exits
	exit   atomic.Pointer[clierr.ExitError]
	failed atomic.Pointer[error] // the uncaught error that ended the session, if any

	// These options may be changed at any time.
	Stale  atomic.Bool // use stale reads instead of the configured read mode
	JSON   atomic.Bool // print results as JSON
	Timing atomic.Bool // print how long each input took

	output  output
	stdout  io.Writer // the output for tasks; a blocking write yields to other tasks
	catalog catalogCache
	work    work

	locals   sync.Map  // top-level locals of earlier inputs: *lua.Upvalue by name
	builtins []builtin // the built-ins that Help documents in this session

	// Only the running task or scheduler event may access the fields below.
	reporter   *reporter
	unawaited  unawaited
	proxies    map[string]*lua.LUserData
	scripts    map[string]*localScript // by name
	required   map[string]moduleFile   // by module name
	moduleDirs []string                // see SearchLast
	declared   map[string]bool         // names of all globals ever assigned; reading them is not an error
	random     *lualib.Rand            // the generator of math.random; see luaRandom
	results    []lua.LValue            // the most recent results, for .all; kept only if Config.Pretty is set
	last       lua.LValue              // the most recent non-nil result, for the REPL variable _
	paging     map[lua.LValue]bool     // the functions that can read a state table in pages; see openPaging
}

// New starts a session. The caller must Close it.
func New(conf Config) *Session {
	l := lua.NewState(lua.Options{CallStackSize: 8192, RegistrySize: 1024, RegistryMaxSize: 1 << 20, RegistryGrowStep: 4096, MinimizeStackMemory: true})
	luatable.Enable(l)
	ctx, cancel := context.WithCancel(context.Background())
	s := &Session{
		conf: conf, lua: l, sched: newScheduler(l), ctx: ctx, cancel: cancel, done: make(chan struct{}),
		proxies: map[string]*lua.LUserData{}, scripts: map[string]*localScript{},
		declared: map[string]bool{},
		required: map[string]moduleFile{},
		output:   output{out: conf.Out, err: conf.Err},
		work:     work{timers: map[*timer]bool{}, watches: map[*subscription]bool{}},
	}
	s.sched.cleanUp = s.cleanUp
	s.reporter = s.newReporter()
	s.stdout = s.yieldingWriter(s)
	s.JSON.Store(conf.JSON)
	if conf.Mode == wire.Stale { // so that .stale off switches to linearizable reads
		s.Stale.Store(true)
		s.conf.Mode = wire.Linearizable
	}
	s.main = s.NewProcess(conf.Cluster)
	s.catalog.current.Store(new(catalog.Catalog))
	s.openLibraries()
	s.openFields(l)
	files := s.openIO(l)
	if conf.World != nil {
		s.openWorld()
	}
	s.openUsages()
	if conf.Instructions > 0 {
		s.sched.left = &s.conf.Instructions
	}
	if conf.Open != nil {
		conf.Open(s, l)
	}
	s.builtins = s.hasBuiltins()
	go func() {
		defer close(s.done)
		s.sched.run(ctx, s.checkIdle)
		files.cleanUp()
		l.Close()
	}()
	return s
}

// Close cancels all tasks and waits for them to finish.
func (s *Session) Close() {
	s.cancel()
	<-s.done
}

// Config returns the session's configuration.
func (s *Session) Config() Config { return s.conf }

// Done returns a channel that is closed when the session ends. See also Err.
func (s *Session) Done() <-chan struct{} { return s.done }

// Err returns an *clierr.ExitError if client code called exit, the error from a timer or callback
// that ended the session, or nil.
func (s *Session) Err() error {
	if e := s.exit.Load(); e != nil {
		return e
	}
	if e := s.failed.Load(); e != nil {
		return *e
	}
	return nil
}

// do runs f as a task and waits for it to finish.
func (s *Session) do(ctx context.Context, f func(t *task) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	result := make(chan error, 1)
	s.sched.post(func() {
		ok := s.sched.start(s.main, ctx, func(t *task) {
			err := s.awaitCleanups(t)
			if err == nil {
				err = f(t)
			}
			if t.ctx.Err() == nil { // the cancellation that follows the result is no interrupt
				t.cleanups = nil
			}
			err = s.failure(t.ctx, err)
			if err == clierr.ErrInterrupted && (t.unconfirmed || s.work.writes.Load() > 0) {
				err = ErrInterruptedWrite
			}
			result <- err
		})
		if !ok {
			result <- errTooManyTasks
		}
	})
	select {
	case err := <-result:
		return err
	case <-s.done:
		select {
		case err := <-result:
			return err
		default:
			return cmp.Or(s.Err(), ErrClosed)
		}
	}
}

// Allow resets the instruction budget to n, starting with the next input. It has no effect
// unless Config.Instructions was set.
func (s *Session) Allow(n int) {
	s.sched.post(func() { s.conf.Instructions = n })
}

// Input evaluates one complete input as the REPL does, printing an expression's values. Its
// top-level locals remain visible to later inputs.
func (s *Session) Input(ctx context.Context, name string, line int, src string) error {
	_, err := s.Statement(ctx, name, line, src)
	return err
}

// Statement is like Input, but also reports whether src ended the script with "return".
func (s *Session) Statement(ctx context.Context, name string, line int, src string) (returned bool, err error) {
	proto, err := s.compileInput(src, name, line)
	if err != nil {
		return false, err
	}
	if err := RejectDryRun(src); err != nil {
		return false, err
	}
	began := time.Now()
	var times luatext.CallTimes
	err = s.do(ctx, func(t *task) error {
		if line <= 1 { // at a terminal, every input has the same positions
			s.reporter.forget()
		}
		s.Review(name, line, src)
		if trailingFlag(src) == "--read-only" { // it may be a real comment, so it is no error
			s.Report(diag.New(diag.IgnoredArgument, "--read-only is only a Lua comment here; use: syncsh exec --read-only 'CODE'"))
		}
		t.times, t.printed = luatext.CallTimes{}, printedInput{proto: proto, entries: command.AllEntries}
		values, err := s.callProto(t, proto)
		times = t.times
		if err != nil {
			return err
		}
		returned = t.returned
		return s.printValues(t, values)
	})
	if s.Timing.Load() {
		s.writeLine(times.Text(time.Since(began)))
	}
	return returned, err
}

// printValues prints the values of an input, and makes the first the value of _.
func (s *Session) printValues(t *task, values []lua.LValue) error {
	if len(values) > 0 && values[0] != lua.LNil {
		s.last = values[0]
	}
	if len(values) == 1 && fieldIn(values[0]) != nil {
		return s.printField(fieldIn(values[0]))
	}
	if len(values) == 1 && s.conf.Pretty != nil && !s.JSON.Load() {
		if p := proxyIn(values[0]); p != nil && !p.async {
			return s.showObject(t.thread, p.name)
		}
	}
	return s.printResults(values)
}

// Prepare compiles an expression or statements and returns a function that evaluates them.
func (s *Session) Prepare(name, src string) (func(ctx context.Context) ([]lua.LValue, error), error) {
	proto, err := s.compileInput(src, name, 1)
	return func(ctx context.Context) (out []lua.LValue, err error) {
		err = s.do(ctx, func(t *task) error {
			s.Review(name, 1, src)
			values, err := s.callProto(t, proto)
			out = values
			return err
		})
		return out, err
	}, err
}

// Run runs a script, which receives args both as varargs and in the global table "arg". The
// script's top-level locals are not shared with other inputs.
func (s *Session) Run(ctx context.Context, name, src string, args []string) error {
	proto, err := CompileScript(name, src)
	if err != nil {
		return err
	}
	return s.do(ctx, func(t *task) error {
		table := &lua.LTable{Metatable: lua.LNil}
		luatable.SetItem(table, 0, lua.LString(name))
		values := make([]lua.LValue, len(args))
		for i, a := range args {
			values[i] = lua.LString(a)
			luatable.SetItem(table, i+1, values[i])
		}
		s.setGlobal("arg", table)
		s.setGlobal("args", table)
		s.Review(name, 1, src)
		returned, err := s.callProto(t, proto, values...)
		if err != nil || !s.JSON.Load() {
			return err
		}
		return s.printResults(returned)
	})
}

func (s *Session) callProto(t *task, proto *lua.FunctionProto, args ...lua.LValue) ([]lua.LValue, error) {
	values, err := Call(t.thread, s.bind(t, proto), args...)
	if err == nil && t.ctx.Err() != nil {
		err = clierr.ErrInterrupted // the chunk finished before it noticed the cancellation
	}
	return values, err
}

// Call calls a Lua function and returns its results. Lua errors have type *lua.ApiError.
func Call(l *lua.LState, fn lua.LValue, args ...lua.LValue) ([]lua.LValue, error) {
	top := l.GetTop()
	l.Push(dialect.Traced)
	l.Push(fn)
	Return(l, args...)
	if err := luacode.PCall(l, len(args)+1, lua.MultRet, nil); err != nil {
		l.SetTop(top)
		return nil, err
	}
	values := Args(l, top+1)
	l.SetTop(top)
	return values, nil
}

// uncaught handles an error from a timer or callback. It prints the error if
// Config.KeepGoing is set, and ends the session otherwise.
func (s *Session) uncaught(ctx context.Context, where string, err error) {
	if s.exit.Load() != nil {
		if err != nil && s.ctx.Err() == nil && ctx.Err() == nil { // exit is waiting for calls, and has decided the exit code
			s.Report(diag.New(diag.LostError, "%s: %s", where, luatext.ErrorText(err, false)))
		}
		return
	}
	err = s.failure(ctx, err)
	if err == nil || errors.Is(err, clierr.ErrInterrupted) || errors.Is(err, ErrClosed) {
		return
	}
	if s.conf.KeepGoing {
		s.output.errorf("%s: %s%s\n", where, luatext.ErrorText(err, s.JSON.Load()), luatext.TracebackLines(err))
		return
	}
	s.failed.CompareAndSwap(nil, &err)
	s.cancel()
}

// staleTimeoutMin is the time that a stale read gets after a catalog read has used up the timeout.
const staleTimeoutMin = time.Second

// request sends a request and waits for the response while other tasks run.
func (s *Session) request(l *lua.LState, op wire.Op, mode wire.Mode, payload []byte) (command.Result, error) {
	var r command.Result
	var err error
	if op == wire.OpPropose && s.Timing.Load() {
		mode = wire.Timed
	}
	if op == wire.OpPropose && s.sched.current.renewal && s.conf.World == nil {
		mode = wire.Renewal
	}
	if op == wire.OpQuery && mode != wire.Stale {
		if err := s.afterChanges(); err != nil {
			return command.Result{}, err
		}
	}
	timeout := s.conf.Timeout
	switch t := s.sched.current; {
	case t.looked == 0:
	case mode == wire.Stale: // it needs no leader, so it gets a chance even if the search for one took all the time
		timeout = max(timeout-t.looked, min(timeout, staleTimeoutMin))
	default:
		timeout -= t.looked
		t.looked = 0
		if timeout <= 0 {
			return command.Result{}, &command.Error{Code: command.CodeNoLeader, Message: fmt.Sprintf("no leader was found within %v; nothing happened", s.conf.Timeout)}
		}
	}
	write := op == wire.OpPropose && s.sched.current.ctx.Err() == nil
	if write {
		s.work.writes.Add(1)
		defer s.work.writes.Add(-1)
	}
	var answered chan struct{} // set if a write is sent
	werr := s.sched.current.wait(func(wake func()) {
		if write {
			answered = make(chan struct{})
		}
		s.send(s.sched.current.ctx, s.sched.current.proc.cluster, op, mode, timeout, payload, func(got command.Result, gotErr error) {
			r, err = got, gotErr
			if write {
				close(answered)
			}
			wake()
		})
	})
	if werr != nil {
		s.sched.current.unconfirmed = s.sched.current.unconfirmed || write
		if answered != nil {
			s.sched.current.unanswered = answered
		}
		// The callback may still write r and err, so they must not be read.
		return command.Result{}, werr
	}
	s.sched.current.times.Add(r.Times)
	s.sched.current.proc.noteResult(op, r)
	return r, err
}

func (s *Session) mode() wire.Mode {
	if s.Stale.Load() {
		return wire.Stale
	}
	return s.conf.Mode
}

// values decodes the results in a response. If err is not nil, it returns err instead.
func values(r command.Result, err error) ([]lua.LValue, error) {
	if err != nil {
		return nil, err
	}
	v, err := luatext.DecodeValues(r.Values)
	if err != nil {
		return nil, fmt.Errorf("invalid response from the cluster: %w", err)
	}
	return v, nil
}
