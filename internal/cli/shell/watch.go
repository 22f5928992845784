package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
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

// parsePath parses an object name or a path in Lua syntax, such as kv.data.colour,
// list.items[3] or kv.data["a b"].
func parsePath(text string) (object string, path []lua.LValue, err error) {
	bad := &UsageError{fmt.Sprintf(`'%s' is not an object or a path; use Lua syntax, such as kv.data.colour, list.items[3] or kv.data["a b"]`, text)}
	ret := parseExpression(text)
	if ret == nil {
		return "", nil, bad
	}
	for e := ret.Exprs[0]; ; {
		switch x := e.(type) {
		case *ast.IdentExpr:
			slices.Reverse(path)
			return x.Value, path, nil
		case *ast.AttrGetExpr:
			k, ok := literal(x.Key, 0)
			if !ok || keyRank(k) == rankNoKey {
				return "", nil, bad
			}
			path = append(path, k)
			e = x.Object
		default:
			return "", nil, bad
		}
	}
}

// StatePath parses a path such as kv.data into its object and its keys.
func StatePath(text string) (object string, path command.Path, err error) {
	object, keys, err := parsePath(text)
	return object, encodePath(keys), err
}

// WatchPlace returns the options for watching a path written in Lua syntax.
func WatchPlace(text string) (o client.WatchOptions, err error) {
	object, keys, err := parsePath(text)
	if err == nil {
		o.Object = object
		o.Path, err = GoValues(keys)
	}
	return o, err
}

// watchKeys returns the options for watching a path given as an object and a list of keys.
func watchKeys(object lua.LValue, keys *lua.LTable) (o client.WatchOptions, err error) {
	p := proxyIn(object)
	if p == nil {
		return o, errors.New("when 'path' is a list of keys, 'object' must be a cluster object")
	}
	o.Object = p.name
	var path []lua.LValue
	for i := 1; i <= keys.Len(); i++ {
		path = append(path, keys.RawGetInt(i))
	}
	o.Path, err = GoValues(path)
	return o, err
}

// WatchName returns the display name of a watch's path or topic.
func WatchName(o client.WatchOptions) string {
	if o.Topic != "" {
		return "topic " + o.Topic
	}
	path, err := luaValues(o.Path)
	if err != nil { // the node will reject the path with a better error
		return o.Object
	}
	return o.Object + pathText(path)
}

func pathText(keys []lua.LValue) (text string) {
	for _, k := range keys {
		text += keySuffix(k)
	}
	return text
}

// WatchTexts formats a watch event as lines of text.
func WatchTexts(o client.WatchOptions, e client.WatchEvent) (lines []string, err error) {
	switch e.Kind {
	case client.WatchLagged:
		return []string{fmt.Sprintf("%d lagged: this client is too slow or a change is too large; restarting the watch", e.Index)}, nil
	case client.WatchEmitted:
		values, err := luaValues(e.Event.Values)
		return []string{fmt.Sprintf("%d %s emits %s(%s)", e.Index, e.Event.Object, harmless(e.Event.Topic), formatList(values))}, err
	}
	for _, c := range api.EventChanges(e) {
		path, err := luaValues(slices.Concat(o.Path, c.Path))
		if err != nil {
			return nil, err
		}
		v, err := luaValue(c.Value)
		if err != nil {
			return nil, err
		}
		lines = append(lines, fmt.Sprintf("%d %s%s = %s", e.Index, o.Object, pathText(path), Format(v)))
	}
	return lines, nil
}

// A subscription is a watch started by client code. Only the running task or scheduler
// event may access its fields, except for the name and cancel fields.
type subscription struct {
	s      *Session
	proc   *Process
	name   string
	fn     *lua.LFunction
	cancel context.CancelFunc
	ended  bool
	index  uint64 // log index of the last event
	lagged int    // number of times the watch fell behind
	news   news   // used if there is no callback
}

// stop ends the watch. It must be called from a task or a scheduler event.
func (w *subscription) stop() {
	w.ended = true
	w.cancel()
	delete(w.s.watches, w)
	w.news.wake()
}

// watchTarget parses the first argument of the Lua function "watch": an object, a string or
// a table of options. A string is a path if it starts with an object's name, and a topic
// otherwise.
func (s *Session) watchTarget(l *lua.LState) client.WatchOptions {
	var o client.WatchOptions
	var err error
	switch v := l.Get(1).(type) {
	case *lua.LUserData:
		o.Object = checkProxy(l).name
		return o
	case lua.LString:
		name, _, perr := parsePath(string(v))
		if _, known := s.Object(name); perr == nil && !known {
			s.must(l, s.lookUp(l, name))
		}
		if _, known := s.Object(name); perr != nil || !known {
			o.Topic = string(v)
			return o
		}
		o, err = WatchPlace(string(v))
	case *lua.LTable:
		topic, path := v.RawGetString("topic"), v.RawGetString("path")
		if text, ok := topic.(lua.LString); ok && path == lua.LNil {
			o.Topic = string(text)
		} else if text, ok := path.(lua.LString); ok && topic == lua.LNil {
			o, err = WatchPlace(string(text))
		} else if keys, ok := path.(*lua.LTable); ok && topic == lua.LNil {
			o, err = watchKeys(v.RawGetString("object"), keys)
		} else {
			l.ArgError(1, "expected a table with 'topic', 'path', or both 'object' and 'path'")
		}
		if path.Type() != lua.LTTable && v.RawGetString("object") != lua.LNil {
			s.Warn(l, `watch: option "object" is ignored unless "path" is a list of keys`)
		}
		if given := v.RawGetString("from"); lua.LVAsBool(given) {
			from, ok := given.(lua.LNumber)
			if !ok { // starting at the end instead would lose events
				l.ArgError(1, "'from' must be a number, not a "+typeName(given))
			}
			if !(from >= 0 && from <= 1<<53) {
				l.ArgError(1, "'from' must be a non-negative log index")
			}
			o.Resume, o.From = true, uint64(from)
		}
	default:
		l.ArgError(1, `expected an object, "object.path" or a topic`)
	}
	if err != nil {
		l.ArgError(1, err.Error())
	}
	return o
}

// luaWatch implements watch(target, f) and returns once the watch has started. It calls f
// in a new task for each event, in order. Without f, events are recorded in
// subscription.news.
func (s *Session) luaWatch(l *lua.LState) int {
	o := s.watchTarget(l)
	var fn *lua.LFunction
	if l.Get(2) != lua.LNil {
		fn = l.CheckFunction(2)
	}
	w := &subscription{s: s, proc: s.sched.current.proc, name: WatchName(o), fn: fn, cancel: func() {}, news: news{value: lua.LNil}}
	deliverInWorld, isInWorld := w.proc.cluster.(WorldWatcher)
	watcher, isWatcher := w.proc.cluster.(Watcher)
	if !isInWorld && !isWatcher {
		l.RaiseError("watch: this connection does not support watches")
	}
	s.watches[w] = true
	var failed error
	waits := true
	err := s.sched.current.wait(func(wake func()) {
		fail := func(err error) { // runs as a scheduler event
			w.stop()
			switch {
			case waits:
				failed = err
				wake()
			case w.fn == nil: // w:wait falls back to polling
				w.news.blind = true
			default:
				s.uncaught(s.ctx, "watch of "+w.name, err)
			}
		}
		if s.conf.KeepGoing && w.fn != nil {
			o.OnOutage = func(why error) { fmt.Fprintf(s.conf.Err, "watch of %s: %v; retrying\n", w.name, why) }
		}
		o.OnStart = func(uint64, uint64) { s.sched.post(func() { waits = false; wake() }) }
		if isInWorld {
			stop, err := deliverInWorld.Tell(o, w.deliverInWorld(fail))
			if err != nil {
				fail(err)
				return
			}
			w.cancel = stop
			return
		}
		ctx, cancel := context.WithCancel(w.proc.ctx)
		w.cancel = cancel
		go func() { w.run(ctx, watcher.Watch(ctx, o), fail) }()
	})
	if err = cmp.Or(err, failed); err != nil {
		w.stop()
		s.Raise(l, err)
	}
	return Return(l, s.newHandle(&handle{watch: w}))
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
	if w.fn == nil {
		w.index = e.Index
		w.news.tell(e)
		done()
		return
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

// call invokes the callback. For an emitted event, it passes the event's values. For state
// changes, it invokes the callback once per change, passing the new value, the path
// relative to the watched path, and the log index.
func (w *subscription) call(t *task, e client.WatchEvent) error {
	w.index = e.Index
	switch e.Kind {
	case client.WatchLagged:
		w.lagged++
		return nil
	case client.WatchEmitted:
		args, err := luaValues(e.Event.Values)
		if err == nil {
			err = t.callBack(w.fn, args...)
		}
		return err
	}
	for _, c := range api.EventChanges(e) {
		if w.ended {
			return nil
		}
		path, err := luaValues(c.Path)
		if err != nil {
			return err
		}
		v, err := luaValue(c.Value)
		if err != nil {
			return err
		}
		if err := t.callBack(w.fn, v, lua.LString(strings.TrimPrefix(pathText(path), ".")), lua.LNumber(e.Index)); err != nil {
			return err
		}
	}
	return nil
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
		if queue = append(queue, e); !busy {
			busy = true
			w.s.sched.post(next)
		}
	}
}
