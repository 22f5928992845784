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

// Watcher is a Cluster that can be watched: a client.Client, or a fake.
type Watcher interface {
	Watch(ctx context.Context, o client.WatchOptions) iter.Seq2[client.WatchEvent, error]
}

// WorldWatcher is a Cluster of a World that can be watched: onEvent is called for each
// event, during a Step of the World, until the watch is stopped.
type WorldWatcher interface {
	Tell(o client.WatchOptions, onEvent func(client.WatchEvent, error)) (stop func(), err error)
}

// parsePath reads OBJECT or a path below it as Lua has it: kv.data.colour,
// list.items[3], kv.data["a b"].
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

// WatchPlace are the options to watch a path.
func WatchPlace(text string) (o client.WatchOptions, err error) {
	object, keys, err := parsePath(text)
	if err == nil {
		o.Object = object
		o.Path, err = GoValues(keys)
	}
	return o, err
}

// watchKeys are the options to watch a path that is given as keys below an object.
func watchKeys(object lua.LValue, keys *lua.LTable) (o client.WatchOptions, err error) {
	p := proxyIn(object)
	if p == nil {
		return o, errors.New("when path is a list of keys, object must be a cluster object")
	}
	o.Object = p.name
	var path []lua.LValue
	for i := 1; i <= keys.Len(); i++ {
		path = append(path, keys.RawGetInt(i))
	}
	o.Path, err = GoValues(path)
	return o, err
}

// WatchName is what is watched, as people write it.
func WatchName(o client.WatchOptions) string {
	if o.Topic != "" {
		return "topic " + o.Topic
	}
	path, err := luaValues(o.Path)
	if err != nil { // the node refuses it, and says why
		return o.Object
	}
	return o.Object + pathText(path)
}

// pathText is how keys continue a path.
func pathText(keys []lua.LValue) (text string) {
	for _, k := range keys {
		text += keySuffix(k)
	}
	return text
}

// WatchTexts are the lines of an event for people.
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

// subscription is a watch of client code. All but name and cancel belongs to the
// task whose turn it is.
type subscription struct {
	s      *Session
	proc   *Process
	name   string
	fn     *lua.LFunction
	cancel context.CancelFunc
	ended  bool
	index  uint64 // of the last event
	lagged int    // how often it was too slow
	news   news   // of a watch without a function
}

// stop ends a watch; to be called by a task or an event.
func (w *subscription) stop() {
	w.ended = true
	w.cancel()
	delete(w.s.watches, w)
	w.news.wake()
}

// watchTarget reads the first argument of watch: an object, a text that names one
// or a path below it, any other text, a topic, or a table that says which.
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
			l.ArgError(1, "a table with topic, path, or object and path expected")
		}
		if from, ok := v.RawGetString("from").(lua.LNumber); ok {
			if !(from >= 0 && from <= 1<<53) {
				l.ArgError(1, "from must be a non-negative log index")
			}
			o.Resume, o.From = true, uint64(from)
		}
	default:
		l.ArgError(1, `an object, "object.path" or a topic expected`)
	}
	if err != nil {
		l.ArgError(1, err.Error())
	}
	return o
}

// luaWatch is watch(target, f). It returns once the watch has begun; f is called for
// each event in a task of its own, one after the other. Without f see news.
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
		l.RaiseError("watch: not available here")
	}
	s.watches[w] = true
	var failed error
	waits := true
	err := s.sched.current.wait(func(wake func()) {
		fail := func(err error) { // an event
			w.stop()
			switch {
			case waits:
				failed = err
				wake()
			case w.fn == nil: // wait then returns after a pause, and its caller looks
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

// run hands over one event after the other and waits until the function has
// returned: if it is slow, events wait at the node, which bounds them.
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

// deliver calls the function; it is an event.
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
		w.s.uncaught(w.s.ctx, where, &LuaError{Text: fmt.Sprintf("too many concurrent tasks (limit %d)", tasksMax)})
		done()
	}
}

// call calls the function: with the values of an event, or for each change with
// the value, where it is below what is watched, and the index.
func (w *subscription) call(t *task, e client.WatchEvent) error {
	w.index = e.Index
	switch e.Kind {
	case client.WatchLagged:
		w.lagged++
		return nil
	case client.WatchEmitted:
		args, err := luaValues(e.Event.Values)
		if err == nil {
			_, err = Call(t.thread, w.fn, args...)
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
		if _, err := Call(t.thread, w.fn, v, lua.LString(strings.TrimPrefix(pathText(path), ".")), lua.LNumber(e.Index)); err != nil {
			return err
		}
	}
	return nil
}

// deliverInWorld returns the function that takes the events of a World: the next one is
// delivered when the one before is done.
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
