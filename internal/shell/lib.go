package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// openCallsMax limits the number of asynchronous calls in flight. Further calls fail with
// an "overloaded" error.
const openCallsMax = 1 << 16

// timerMin is the shortest period of a repeating timer.
const timerMin = time.Millisecond

func (s *Session) openLibraries() {
	l := s.lua
	s.openBasics(l)
	s.correctInherited(l)
	s.openOrdered(l)
	s.openModules(l)
	s.errorMeta = errorMetatable(l)
	s.handleMeta = functions(l, luastd.Library{"__index": s.handleIndex, "__tostring": proxyText})
	s.proxyMeta = functions(l, luastd.Library{"__index": s.proxyIndex, "__newindex": s.proxyNewIndex, "__len": s.proxyLen, "__tostring": proxyText})
	s.asyncMeta = functions(l, luastd.Library{"__index": s.asyncIndex, "__newindex": s.proxyNewIndex, "__tostring": proxyText})
	setFunctions(l, l.G.Global, luastd.Library{
		nameExplain: s.luaExplain,
		"print":     s.luaPrint, "sleep": s.luaSleep, "every": s.luaEvery, "after": s.luaAfter, "watch": s.luaWatch, "await": s.luaAwait,
		"help": s.luaHelp, "object": s.createObject, "exit": s.luaExit, "now": s.luaNow, "acting_as": s.luaActingAs,
	})
	setFunctions(l, l.GetGlobal("os").(*lua.LTable), luastd.Library{
		"date": luaDate, "time": s.luaTime, "exit": s.luaExit,
		"on_interrupt": s.luaOnInterrupt, // a new global would hide an object of that name
	})
	setFunctions(l, l.GetGlobal("math").(*lua.LTable), luastd.Library{"random": s.luaRandom, "randomseed": s.luaRandomSeed})
	openCoroutines(s, l)
	l.SetGlobal("json", functions(l, luastd.Library{"encode": luaEncode, "decode": luaDecode}))
	s.openHTTP(l)
	l.G.Global.Metatable = functions(l, luastd.Library{"__index": s.globalIndex, "__newindex": s.globalNewIndex})
}

func functions(l *lua.LState, list luastd.Library) *lua.LTable {
	return setFunctions(l, l.NewTable(), list)
}

func setFunctions(l *lua.LState, t *lua.LTable, list luastd.Library) *lua.LTable {
	for name, f := range list {
		t.RawSetString(name, l.NewFunction(f))
	}
	return t
}

// openCoroutines makes a coroutine use the context of the task that resumes it, rather than
// that of its creator. A coroutine can then be resumed, and interrupted, in a later input.
// It keeps acting for the user that it was created for.
func openCoroutines(s *Session, l *lua.LState) {
	lib := l.GetGlobal("coroutine").(*lua.LTable)
	create, resume := lib.RawGetString("create"), lib.RawGetString("resume")
	run := func(l *lua.LState, thread *lua.LState, firstArg int) int {
		if coroutineStatus(l, thread) == "normal" { // gopher-lua would run it twice at once, and crash
			return Return(l, lua.LFalse, lua.LString("cannot resume non-suspended coroutine"))
		}
		t := s.sched.current
		defer func(was *Process) { t.proc = was }(t.proc)
		t.enterCoroutine(l, thread)
		return dialect.ReturnCall(l, resume, append([]lua.LValue{thread}, Args(l, firstArg)...)...)
	}
	newThread := func(l *lua.LState) *lua.LState {
		dialect.ReturnCall(l, create, l.CheckFunction(1))
		thread := l.CheckThread(l.GetTop())
		thread.SetContext(coroutineContext{s.sched.current.ctx, s.sched.current.proc})
		return thread
	}
	lib.RawSetString("create", l.NewFunction(func(l *lua.LState) int { return Return(l, newThread(l)) }))
	lib.RawSetString("resume", l.NewFunction(func(l *lua.LState) int { return run(l, l.CheckThread(1), 2) }))
	lib.RawSetString("status", l.NewFunction(func(l *lua.LState) int { return Return(l, lua.LString(coroutineStatus(l, l.CheckThread(1)))) }))
	lib.RawSetString("wrap", l.NewFunction(func(l *lua.LState) int {
		thread := newThread(l)
		l.Push(l.NewFunction(func(l *lua.LState) int {
			n := run(l, thread, 1)
			if ok := l.Get(-n); ok == lua.LFalse {
				l.Error(l.Get(-n+1), 0)
			}
			return n - 1
		}))
		return 1
	}))
}

// setGlobal sets a global and marks it as declared, like an assignment in Lua.
func (s *Session) setGlobal(name string, v lua.LValue) {
	s.declared[name] = true
	s.lua.G.Global.RawSetString(name, v)
}

// globalIndex is the __index metamethod of the global table. It resolves the names of
// cluster objects, returns nil for names that were assigned earlier, and raises an error
// for any other name, except for probedGlobals in a module.
func (s *Session) globalIndex(l *lua.LState) int {
	name, ok := l.Get(2).(lua.LString)
	if !ok {
		return Return(l, lua.LNil)
	}
	if _, ok := s.Object(string(name)); !ok { // a shadowed object reappears once its variable is nil
		if slices.Contains(probedGlobals, string(name)) && inModule(l) {
			return Return(l, lua.LNil)
		}
		if name == "_" && s.last != nil {
			return Return(l, s.lastResult(l))
		}
		if s.declared[string(name)] {
			return Return(l, lua.LNil)
		}
		s.must(l, s.lookUp(l, string(name)))
		if _, ok := s.Object(string(name)); !ok {
			if s.catalog.leaderless.Load() {
				s.Raise(l, notKnown(fmt.Sprintf("no object or variable '%s'", string(name))))
			}
			hint := cmp.Or(luacode.NameHint(string(name)), s.methodsOnly(l, string(name)),
				catalog.OrHiddenFrom(s.conf.User)+catalog.SuggestObject(string(name), s.globalNames()))
			if inModule(l) {
				hint += fmt.Sprintf(" (if it is optional, assign %s = nil before the module reads it)", string(name))
			}
			l.RaiseError("no object or variable '%s'%s", string(name), hint)
		}
	}
	return Return(l, s.proxyOf(string(name)))
}

// lastResult returns the value of the REPL variable _. Large tables are printed without
// being stored, so if the last result was a large table, it is read again.
func (s *Session) lastResult(l *lua.LState) lua.LValue {
	if f := fieldIn(s.last); f != nil {
		v, err := s.read(l, f.object, f.keys...)
		s.must(l, err)
		s.last = v
	}
	if view, ok := s.last.(luatext.View); ok {
		v, err := luatext.Decode(view)
		s.must(l, err)
		s.last = v
	}
	if list := unwrap[listing](s.last); list != nil {
		all, err := list.whole(l)
		s.must(l, err)
		s.last = all.value(selection{})
	}
	return s.last
}

// methodsOnly returns a hint if name is only available in replicated code, or else "".
func (s *Session) methodsOnly(l *lua.LState, name string) string {
	if !luafsm.IsGlobal(name) {
		return ""
	}
	return "; it is only available in replicated code" + strings.TrimSuffix(": "+s.asReplicated(l), ": ")
}

func (s *Session) globalNewIndex(l *lua.LState) int {
	if name, ok := l.Get(2).(lua.LString); ok {
		s.declared[string(name)] = true
		if _, hidden := s.Object(string(name)); hidden && s.conf.Pretty != nil && l.Get(3) != lua.LNil {
			fmt.Fprintf(s.conf.Err, "the variable %s now shadows the object; '%s = nil' restores the object\n", name, name)
		}
	}
	luatable.Set(s.lua.G.Global, l.Get(2), l.Get(3))
	return 0
}

func (s *Session) globalNames() []string {
	names := s.Description().ObjectNames()
	luatable.ForEach(s.lua.G.Global, func(k, _ lua.LValue) {
		if name, ok := k.(lua.LString); ok && lualib.IsName(string(name)) && !strings.HasPrefix(string(name), "_") {
			names = append(names, string(name))
		}
	})
	return names
}

// Text formats a value for an error message, as print would, but abridges one that is too large.
// It must be called from a task or a scheduler event.
func (s *Session) Text(v lua.LValue) string {
	text, err := s.wholeText(v)
	if err != nil {
		return luatext.Abridge(v, luatext.PrettyTextMax)
	}
	return text
}

func (s *Session) wholeText(v lua.LValue) (string, error) {
	if text, ok := luastd.Text(lualib.AllDigits, v); ok {
		return text, nil
	}
	if e, ok := s.CallError(v); ok {
		return e.Error(), nil
	}
	ctx := s.ctx
	if t := s.sched.current; t != nil {
		ctx = t.ctx
	}
	return luatext.FormatWhole(ctx, v)
}

func (s *Session) luaPrint(l *lua.LState) int {
	var texts []string
	for _, v := range Args(l, 1) {
		if v.Type() == lua.LTTable && l.GetMetaField(v, "__tostring") != lua.LNil {
			texts = append(texts, l.ToStringMeta(v).String())
			continue
		}
		text, err := s.wholeText(v)
		s.must(l, err)
		texts = append(texts, text)
	}
	s.must(l, s.printLine(strings.Join(texts, "\t")))
	return 0
}

// Seconds converts argument n, a number of seconds, to a duration.
func Seconds(l *lua.LState, n int) time.Duration {
	f := float64(l.CheckNumber(n))
	if !(f >= 0 && f <= math.MaxInt64/float64(time.Second)/2) {
		l.ArgError(n, "non-negative number of seconds expected")
	}
	return time.Duration(f * float64(time.Second))
}

func (s *Session) luaSleep(l *lua.LState) int {
	d := Seconds(l, 1)
	s.must(l, s.Sleep(d))
	return 0
}

func (s *Session) luaNow(l *lua.LState) int {
	now := s.now()
	if past, ok := s.conf.Cluster.(Stopped); ok {
		now = past.StoppedAt()
	}
	return Return(l, lua.LNumber(float64(now.UnixMicro())/1e6))
}

type timer struct {
	s       *Session
	proc    *Process
	name    string // used in error messages
	run     func(*task) error
	fn      *lua.LFunction // the function that run calls, if client code set the timer
	period  time.Duration  // 0 for a one-shot timer
	unset   func()         // cancels the next firing
	running bool           // t.run has not returned yet
	ended   bool
}

// stop cancels the timer. It must be called from a task or a scheduler event.
func (t *timer) stop() {
	if t.ended {
		return
	}
	t.ended = true
	t.unset()
	if t.period == 0 {
		t.s.work.open--
	}
	delete(t.s.work.timers, t)
}

func (s *Session) luaTimer(l *lua.LState, repeat bool) int {
	s.must(l, s.mayChange("a timer"))
	d, fn := Seconds(l, 1), l.CheckFunction(2)
	options, ok := l.Get(3).(*lua.LTable)
	renewal := ok && lua.LVAsBool(options.RawGetString("renewal"))
	t := s.newTimer("timer", d, repeat, func(k *task) error {
		k.renewal = renewal
		defer func() { k.renewal = false }()
		return k.callBack(fn)
	})
	t.fn = fn
	return Return(l, s.newHandle(&handle{timer: t}))
}

func (s *Session) newTimer(name string, d time.Duration, repeat bool, run func(*task) error) *timer {
	t := &timer{s: s, proc: s.sched.current.proc, name: name, run: run}
	if repeat {
		t.period = max(d, timerMin)
		d = t.period
	} else {
		s.work.open++
	}
	s.work.timers[t] = true
	t.set(d)
	return t
}

// PrintEvery prints an expression's value immediately, and then once per period until
// StopTimers is called.
func (s *Session) PrintEvery(ctx context.Context, period time.Duration, expr string) error {
	proto, err := s.compileInput(expr, "watch", 1)
	if err != nil {
		return err
	}
	show := func(t *task) error {
		values, err := s.callProto(t, proto)
		if err != nil {
			return err
		}
		texts, err := luatext.FormatEach(t.ctx, values)
		if err != nil {
			return err
		}
		return s.printLine(expr + " = " + strings.Join(texts, ", "))
	}
	return s.do(ctx, func(t *task) error {
		s.Review("watch", 1, expr)
		if err := show(t); err != nil {
			return err
		}
		s.newTimer(expr, period, true, show)
		return nil
	})
}

func (t *timer) set(d time.Duration) { t.unset = t.s.after(d, func() { t.s.sched.post(t.fire) }) }

// fire runs the timer's function, unless the previous run is still in progress.
func (t *timer) fire() {
	if t.ended {
		return
	}
	if t.period == 0 || t.proc.ctx.Err() != nil {
		t.stop()
	} else {
		t.set(t.period)
		if t.running {
			return
		}
	}
	t.running = true
	t.s.background(t.proc, t.name, func(k *task) error {
		defer func() { t.running = false }()
		err := t.run(k)
		if errors.Is(k.ctx.Err(), dialect.ErrInstructions) { // the budget is exhausted, so every later run would fail too
			t.stop()
		}
		return err
	})
}

// background starts a task without waiting for it. Only scheduler events may call it.
func (s *Session) background(p *Process, where string, f func(*task) error) {
	ok := s.sched.start(p, p.ctx, func(k *task) { s.uncaught(k.ctx, where, f(k)) })
	if !ok {
		s.uncaught(p.ctx, where, errTooManyTasks)
	}
}

func (s *Session) luaEvery(l *lua.LState) int { return s.luaTimer(l, true) }
func (s *Session) luaAfter(l *lua.LState) int { return s.luaTimer(l, false) }

// A handle is returned by an asynchronous call and by the Lua functions "every", "after",
// "watch" and "os.on_interrupt".
type handle struct {
	timer   *timer        // set for a timer
	watch   *subscription // set for a watch
	cleanup *cleanup      // set by os.on_interrupt
	proc    *Process      // this field and those below are set for an asynchronous call
	name    string
	place   dialect.Position // of the call; set only in a simulation, or if a comment may silence its failure
	done    bool
	values  []lua.LValue
	err     error
	waiters []func()
	awaited bool
	ignored bool // the call has failed and has not been awaited
}

func (h *handle) isCall() bool { return h.timer == nil && h.watch == nil && h.cleanup == nil }

func (h *handle) String() string {
	switch {
	case h.watch != nil && h.watch.ended:
		return "watch of " + h.watch.name + ", stopped"
	case h.watch != nil:
		return "watch of " + h.watch.name
	case h.timer != nil && h.timer.ended:
		return "timer, stopped"
	case h.timer != nil:
		return "timer"
	case h.cleanup != nil:
		return "interrupt handler"
	case h.done:
		return "completed call to " + h.name
	}
	return "pending call to " + h.name
}

func (s *Session) newHandle(h *handle) lua.LValue {
	return &lua.LUserData{Value: h, Metatable: s.handleMeta}
}

func checkHandle(l *lua.LState) *handle {
	h, ok := l.CheckUserData(1).Value.(*handle)
	if !ok {
		l.ArgError(1, "expected a timer, a watch or an asynchronous call")
	}
	return h
}

func (s *Session) handleIndex(l *lua.LState) int {
	h := checkHandle(l)
	switch name := l.CheckString(2); {
	case name == "stop" && !h.isCall():
		l.Push(l.NewFunction(luaStop))
	case name == "stopped" && h.watch != nil:
		l.Push(lua.LBool((h.watch.ended && !h.watch.news.blind) || h.watch.news.over))
	case name == "blind" && h.watch != nil && h.watch.fn == nil:
		l.Push(lua.LBool(h.watch.news.blind))
	case name == "wait" && h.watch != nil && h.watch.fn == nil:
		l.Push(l.NewFunction(s.luaWait))
	case name == "value" && h.watch != nil && h.watch.fn == nil:
		l.Push(h.watch.value(l))
	case name == "index" && h.watch != nil:
		l.Push(lua.LNumber(h.watch.index))
	case name == "lagged" && h.watch != nil:
		l.Push(lua.LNumber(h.watch.lagged))
	case name == "problem" && h.watch != nil:
		l.Push(h.watch.currentProblem(l))
	case name == "await" && h.isCall():
		l.Push(l.NewFunction(s.luaAwait))
	default:
		l.Push(lua.LNil)
	}
	return 1
}

func luaStop(l *lua.LState) int {
	switch h := checkHandle(l); {
	case h.timer != nil:
		h.timer.stop()
	case h.watch != nil:
		h.watch.news.over = true
		h.watch.stop()
	case h.cleanup != nil:
		h.cleanup.stop()
	}
	return 0
}

func (s *Session) luaAwait(l *lua.LState) int {
	h := checkHandle(l)
	if !h.isCall() {
		l.ArgError(1, "expected an asynchronous call, got a timer or a watch")
	}
	h.awaited = true
	if !h.done {
		err := s.sched.current.wait(func(wake func()) { h.waiters = append(h.waiters, wake) })
		s.must(l, err)
	}
	s.unawaited.remove(h)
	s.must(l, h.err)
	return Return(l, h.values...)
}

// invokeAsync implements obj.async:method(..., callback), which returns without waiting.
// The callback receives three things in order: the first result, the error (or nil), and
// any remaining results.
func (s *Session) invokeAsync(l *lua.LState, object, name string) int {
	args := arguments(l, object+"."+asyncField, name)
	var callback *lua.LFunction
	if n := len(args); n > 0 {
		if f, ok := args[n-1].(*lua.LFunction); ok {
			callback, args = f, args[:n-1]
		}
	}
	m, err := s.methodToCall(l, object, name)
	s.must(l, err)
	if s.work.open >= openCallsMax {
		s.Raise(l, &command.Error{Code: command.CodeOverloaded, Message: fmt.Sprintf("too many asynchronous calls in flight (%d)", s.work.open)})
	}
	h := &handle{proc: s.sched.current.proc, name: object + ":" + name}
	if s.conf.World != nil || len(s.reporter.sources) > 0 { // this takes longer than the rest of the call
		h.place = CallerOf(l)
	}
	if m.Kind == command.Local {
		s.must(l, s.mayChange(h.name)) // it would run in a task of its own
		s.work.open++
		s.sched.post(func() { s.startLocal(h, object, name, args, callback) })
		return Return(l, s.newHandle(h))
	}
	op, mode, payload, err := s.callPayload(object, m, args)
	if errors.Is(err, luatext.ErrArgumentsTooLarge) { // it fails like any other request that the client refuses
		s.work.open++
		s.sched.post(func() { s.answered(h, nil, luatext.ErrArgumentsTooLarge, callback) })
		return Return(l, s.newHandle(h))
	}
	s.must(l, err)
	s.work.open++
	if op == wire.OpPropose {
		s.work.writes.Add(1)
		h.proc.changes++
		h.proc.changing[h] = h.proc.changes
	}
	s.send(h.proc.ctx, h.proc.cluster, op, mode, s.conf.Timeout, payload, func(r command.Result, err error) {
		s.sched.post(func() {
			h.proc.noteResult(op, r)
			v, err := values(r, err)
			s.answered(h, v, err, callback)
		})
	})
	return Return(l, s.newHandle(h))
}

func (s *Session) startLocal(h *handle, object, name string, args []lua.LValue, callback *lua.LFunction) {
	s.background(h.proc, h.name, func(t *task) error {
		t.local = h
		defer func() { t.local = nil }()
		var v []lua.LValue
		f, err := s.localMethod(t.thread, object, name)
		if err == nil {
			v, err = Call(t.thread, f, append([]lua.LValue{s.proxyOf(object)}, args...)...)
		}
		s.sched.post(func() { s.answered(h, v, s.failure(t.ctx, err), callback) })
		return nil
	})
}

// answered completes an asynchronous call. It must be called from a scheduler event.
func (s *Session) answered(h *handle, v []lua.LValue, err error, callback *lua.LFunction) {
	s.work.open--
	if _, write := h.proc.changing[h]; write {
		s.work.writes.Add(-1)
	}
	delete(h.proc.changing, h)
	if err != nil && !h.awaited {
		s.noteFailure(h, err, callback)
	}
	h.done = true
	h.values = v
	h.err = err
	for _, wake := range h.waiters {
		wake()
	}
	h.waiters = nil
	if callback == nil {
		return
	}
	s.background(h.proc, "callback of "+h.name, func(t *task) error {
		return t.callBack(callback, s.callbackArgs(h)...)
	})
}

// callbackArgs returns the first result, the error and the remaining results of a call.
func (s *Session) callbackArgs(h *handle) []lua.LValue {
	args := []lua.LValue{lua.LNil, lua.LNil}
	var failed *command.Error
	switch {
	case errors.As(h.err, &failed):
		args[1] = s.errorObject(failed)
	case h.err != nil:
		args[1] = lua.LString(h.err.Error())
	case len(h.values) > 0:
		args[0] = h.values[0]
		args = append(args, h.values[1:]...)
	}
	return args
}

// exitCode returns the argument of exit. Unix keeps only its low 8 bits, which must not turn a
// failure into a success.
func exitCode(l *lua.LState) int {
	given := float64(l.OptNumber(1, 0))
	if given >= 0 && given <= math.MaxUint8 && given == math.Trunc(given) {
		return int(given)
	}
	code := 1
	if math.Abs(given) <= math.MaxUint32 && int64(given)%256 != 0 {
		code = int(int64(given))
	}
	return code
}

func (s *Session) luaExit(l *lua.LState) int {
	code := exitCode(l)
	if err := s.unawaited.err(); code == 0 && err != nil {
		s.failed.CompareAndSwap(nil, &err)
	} else if !s.exit.CompareAndSwap(nil, &clierr.ExitError{Code: code}) && *s.exit.Load() != (clierr.ExitError{Code: code}) {
		s.warn(l, diag.LostError, "exit: the code %d is ignored, because the script is already exiting", code)
	}
	s.finishChanges()
	s.cancel()
	<-s.sched.current.ctx.Done() // wait for the cancellation, so that an enclosing pcall cannot continue
	l.RaiseError("exit")
	return 0
}

// finishChanges waits for the asynchronous writes that an exit would otherwise drop. The exit
// code is already decided, so a failure is only a warning.
func (s *Session) finishChanges() {
	failed := s.unawaited.count
	if err := s.afterChanges(); err != nil {
		if s.work.writes.Load() > 0 {
			s.Report(diag.New(diag.UnfinishedTask, "exiting with asynchronous calls in flight, which may or may not run"))
		}
	} else if s.unawaited.count > failed {
		s.ReportUnawaited()
	}
}

func (s *Session) luaHelp(l *lua.LState) int {
	name := ""
	switch v := l.Get(1).(type) {
	case lua.LString:
		name = string(v)
	case *lua.LUserData:
		if p := proxyIn(v); p != nil {
			name = p.name
		}
	case *lua.LFunction:
		name = cmp.Or(s.methodName(v), s.builtinName(v))
	}
	if name == "" && l.GetTop() > 0 {
		l.ArgError(1, "expected an object, a method or a built-in function, such as help(counter) or help(counter.inc)")
	}
	s.must(l, s.help(l, name))
	return 0
}
