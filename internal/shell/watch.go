package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// Watcher is implemented by a Cluster that supports watches, such as client.Client.
type Watcher interface {
	Watch(ctx context.Context, o client.WatchOptions) iter.Seq2[client.WatchEvent, error]
}

// WorldWatcher is implemented by a simulated Cluster that supports watches. Its Tell method
// starts a watch. Until the watch is stopped, World.Step calls onEvent for each event.
type WorldWatcher interface {
	Tell(o client.WatchOptions, onEvent func(client.WatchEvent, error)) (stop func(), err error)
}

// A subscription is a watch started by client code. Only the running task or scheduler
// event may access its fields, except for the name.
type subscription struct {
	s       *Session
	proc    *Process
	name    string
	place   dialect.Position // where it was started
	fn      *lua.LFunction
	cancels []func() // end the watches that feed the subscription
	ended   bool
	index   uint64 // log index of the last event
	lagged  int    // number of times the watch fell behind
	news    news   // used if there is no callback

	problem *command.Error // the error that a live query currently raises
	onError *lua.LFunction
	live    *liveResult // set for a live query without a callback

}

// stop ends the watch. It must be called from a task or a scheduler event.
func (w *subscription) stop() {
	w.ended = true
	for _, cancel := range w.cancels {
		cancel()
	}
	w.cancels = nil
	delete(w.s.work.watches, w)
	w.news.wake()
}

// luaWatch implements watch(target, f) and returns once the watch has started. It calls f
// in a new task for each event, in order. Without f, events are recorded in
// subscription.news.
func (s *Session) luaWatch(l *lua.LState) int {
	t := s.checkWatchTarget(l)
	var fn *lua.LFunction
	if l.Get(2) != lua.LNil {
		fn = l.CheckFunction(2)
		s.must(l, s.mayChange("a watch's callback"))
	}
	w := &subscription{
		s: s, proc: s.sched.current.proc, name: luatext.WatchName(t.WatchOptions), place: CallerOf(l), fn: fn, onError: t.onError, news: news{value: lua.LNil},
	}
	_, isInWorld := w.proc.cluster.(WorldWatcher)
	if _, isWatcher := w.proc.cluster.(Watcher); !isInWorld && !isWatcher {
		l.RaiseError("watch: this connection does not support watches")
	}
	if t.Method != "" && fn == nil {
		query, err := client.EncodeQuery(t.Object, t.Method, t.Args...)
		s.must(l, err)
		w.live = &liveResult{query: query}
	}
	s.work.watches[w] = true
	var err error
	signals := t.signals != nil && w.proc.unreadable == t.Object
	if !signals {
		err = w.start(t.WatchOptions)
		signals = t.signals != nil && lacksPermission(err)
	}
	if signals {
		w.proc.unreadable = t.Object
		err = w.startSignals(t.Object, t.signals)
	}
	if e, ok := errors.AsType[*client.Error](err); ok && t.signals != nil && errors.Is(e, client.ErrOtherCluster) {
		// A worker ends with the same code, whether its watch or one of its calls notices first.
		err = &client.Error{Code: client.CodeNoLeader, Message: "the cluster was replaced: " + e.Message, Cause: client.ErrOtherCluster}
	}
	if err != nil {
		w.stop()
		s.Raise(l, s.explainMissing(l, t.WatchOptions, err))
	}
	return Return(l, s.newHandle(&handle{watch: w}))
}

// start starts a watch that feeds the subscription, and waits until it has begun.
func (w *subscription) start(o client.WatchOptions) error {
	s := w.s
	var failed error
	waits := true
	err := s.sched.current.wait(func(wake func()) {
		fail := func(err error) { // runs as a scheduler event
			if waits {
				failed = err
				wake()
				return
			}
			w.stop()
			if w.fn == nil { // w:wait falls back to polling
				w.news.blind = true
			} else {
				s.uncaught(s.ctx, "watch of "+w.name, err)
			}
		}
		if s.conf.KeepGoing && w.fn != nil {
			o.OnOutage = func(why error) { fmt.Fprintf(s.conf.Err, "watch of %s: %v; retrying\n", w.name, why) }
		}
		o.OnDelay = func(why *client.Error) { s.sched.post(func() { w.delay(why) }) }
		o.OnStart = func(uint64, uint64) { s.sched.post(func() { waits = false; wake() }) }
		if world, ok := w.proc.cluster.(WorldWatcher); ok {
			stop, err := world.Tell(o, w.deliverInWorld(fail))
			if err != nil {
				fail(err)
				return
			}
			w.cancels = append(w.cancels, stop)
			return
		}
		ctx, cancel := context.WithCancel(w.proc.ctx)
		w.cancels = append(w.cancels, cancel)
		watcher := w.proc.cluster.(Watcher)
		go func() { w.run(ctx, watcher.Watch(ctx, o), fail) }()
	})
	return cmp.Or(err, failed)
}

// run delivers events one at a time, waiting for each callback to return. If the callback
// is slow, events wait in a bounded queue on the node.
func (w *subscription) run(ctx context.Context, events iter.Seq2[client.WatchEvent, error], fail func(error)) {
	for e, err := range events {
		if err != nil {
			w.s.sched.post(func() { fail(err) })
			return
		}
		done := make(chan struct{})
		w.s.sched.post(func() { w.deliver(e, func() { close(done) }) })
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}

// deliver passes e to the callback or the waiting tasks. Only scheduler events may call it.
func (w *subscription) deliver(e client.WatchEvent, done func()) {
	if w.ended {
		done()
		return
	}
	if e.Kind == client.WatchResult {
		w.problem = e.Err
	}
	if w.live != nil {
		w.live.watched = e
		w.live.delayed = false
	}
	if w.fn == nil {
		w.index = max(w.index, e.Index)
		w.news.notify(e)
		if e.Err == nil || w.onError == nil {
			w.warnOfProblem(e.Err)
			done()
			return
		}
	}
	where := "watch of " + w.name
	ok := w.s.sched.start(w.proc, w.proc.ctx, func(t *task) {
		defer done()
		w.s.uncaught(t.ctx, where, w.call(t, e))
	})
	if !ok {
		w.s.uncaught(w.s.ctx, where, errTooManyTasks)
		done()
	}
}

// call invokes the callback. For an emitted event or a query's result, it passes the values.
// For state changes, it invokes the callback once per change, passing the new value, the path
// relative to the watched path, and the log index.
func (w *subscription) call(t *task, e client.WatchEvent) error {
	if w.fn != nil {
		w.index = e.Index
	}
	switch e.Kind {
	case client.WatchLagged:
		w.lagged++
		return nil
	case client.WatchEmitted:
		args, err := luatext.AllFromGo(e.Event.Values)
		if err == nil {
			err = t.callBack(w.fn, args...)
		}
		return err
	case client.WatchResult:
		return w.callWithResult(t, e)
	}
	for _, c := range luatext.EventChanges(e) {
		if w.ended {
			return nil
		}
		path, err := luatext.AllFromGo(c.Path)
		if err != nil {
			return err
		}
		v, err := luatext.FromGo(c.Value)
		if err != nil {
			return err
		}
		if err := t.callBack(w.fn, v, lua.LString(strings.TrimPrefix(luatext.PathText(path), ".")), lua.LNumber(e.Index)); err != nil {
			return err
		}
	}
	return nil
}

// callWithResult passes a live query's result to the callback. An error that the query raised
// is reported, but ends neither the watch nor the program, because the query may recover.
func (w *subscription) callWithResult(t *task, e client.WatchEvent) error {
	switch {
	case e.Err != nil && w.onError != nil:
		return t.callBack(w.onError, w.s.errorObject(e.Err))
	case e.Err != nil && w.s.conf.Report != nil: // a passing spec does not show its output
		w.s.Report(w.place.Diagnostic(diag.LostError, "watch of %s: %s; its callback did not run; pass on_error if that is expected", w.name, luatext.Harmless(luatext.ErrorText(e.Err, false))))
		return nil
	case e.Err != nil:
		w.s.output.errorf("watch of %s: %s\n", w.name, luatext.Harmless(luatext.ErrorText(e.Err, false)))
		return nil
	}
	args, err := luatext.AllFromGo(e.Values)
	if err != nil {
		return err
	}
	return t.callBack(w.fn, args...)
}

// deliverInWorld returns the event handler for a simulated watch. It queues events and
// delivers each one after the previous callback has returned.
func (w *subscription) deliverInWorld(fail func(error)) func(client.WatchEvent, error) {
	var queue []client.WatchEvent
	busy := false
	var next func()
	next = func() {
		if busy = len(queue) > 0; busy {
			e := queue[0]
			queue = queue[1:]
			w.deliver(e, func() { w.s.sched.post(next) })
		}
	}
	return func(e client.WatchEvent, err error) {
		if err != nil {
			w.s.sched.post(func() { fail(err) })
			return
		}
		queue = append(queue, e)
		if !busy {
			busy = true
			w.s.sched.post(next)
		}
	}
}
