package shell

import (
	"errors"
	"math"
	"slices"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// After a watch fails, the Lua method w:wait falls back to polling. It returns after a
// delay, so that the caller can check for changes itself. The delay doubles each time, from
// lookMin up to lookMax.
const (
	lookMin = 10 * time.Millisecond
	lookMax = 500 * time.Millisecond
)

// signalWaitMax limits a wait for signals, because a change such as dropping the object emits
// no event. A simulation has no such limit, which would keep it from skipping idle time.
const signalWaitMax = 5 * time.Second

// waitMax is the timeout that represents an unlimited wait, such as w:wait(math.huge).
const waitMax = 100 * 365 * 24 * time.Hour

// removalsPerCopy is how often a watched table is copied although nobody has read it, because
// gopher-lua's tables never free a removed key.
const removalsPerCopy = 4096

// news is the notification state of a watch without a callback. It records whether anything
// has changed since the last wait; multiple changes are coalesced.
type news struct {
	changed bool
	value   lua.LValue    // the value at the watched path, or a query's first result; nil if absent or unknown
	unread  unreadTables  // the tables of value that may be changed in place
	removed int           // how many entries have been removed from value
	waiting []waiter      // woken in FIFO order
	blind   bool          // the watch has failed and delivers no more changes
	over    bool          // client code has stopped the watch
	pause   time.Duration // the current polling delay, used if blind is set

	signaller string // if set, this object's events stand in for changes that the user may not watch
}

type waiter struct {
	task *task
	wake func()
}

// lacksPermission reports whether the user may not start a watch. A cluster that has replaced the
// client's refuses it with the same code.
func lacksPermission(err error) bool {
	return hasCode(err, command.CodeDenied) && !errors.Is(err, client.ErrOtherCluster)
}

// startSignals watches an object's events, for a user who may not watch its state.
func (w *subscription) startSignals(object string, topics []string) error {
	w.news.signaller = object
	for _, topic := range topics {
		if err := w.start(client.WatchOptions{Topic: topic, Signals: true}); err != nil {
			return err
		}
	}
	w.news.changed = true // like a path's initial value: the state may have changed before the start
	return nil
}

func (n *news) notify(e client.WatchEvent) {
	if n.signaller != "" && e.Event.Object != n.signaller {
		return
	}
	if e.Kind == client.WatchResult {
		n.value = firstValue(e)
	}
	for _, c := range luatext.EventChanges(e) {
		if c.Removed {
			if n.removed++; n.removed%removalsPerCopy == 0 {
				n.unread = nil
			}
		}
		value, _ := luatext.FromGo(c.Value) // nil on error
		if path, err := luatext.AllFromGo(c.Path); err == nil {
			n.value, n.unread = withValue(n.value, n.unread, path, value)
		}
	}
	n.changed = true
	n.wake()
}

// read returns the value, which later changes leave as it is.
func (n *news) read() lua.LValue {
	n.unread = nil
	return n.value
}

// unreadTables records the tables of a value that client code has never seen, and that may be
// changed in place. Each has a non-nil map, with an entry for each such table inside it.
type unreadTables map[lua.LValue]unreadTables

// withValue returns v with the value at a path replaced. It copies the tables on the path that
// client code may have.
func withValue(v lua.LValue, unread unreadTables, path []lua.LValue, value lua.LValue) (lua.LValue, unreadTables) {
	if len(path) == 0 {
		return value, nil
	}
	t, isTable := v.(*lua.LTable)
	if !isTable {
		return v, unread
	}
	if unread == nil {
		t, unread = shallowCopy(t), unreadTables{}
	}
	key := path[0]
	if value, unread[key] = withValue(luatable.Get(t, key), unread[key], path[1:], value); unread[key] == nil {
		delete(unread, key)
	}
	luatable.Set(t, key, value)
	return t, unread
}

func shallowCopy(t *lua.LTable) *lua.LTable {
	c := luatext.SizedTable(0, 0)
	for k, v := range luatable.Pairs(t) {
		luatable.Set(c, k, v)
	}
	luatext.SetForm(c, luatext.FormOf(t))
	return c
}

func (n *news) wake() {
	for _, w := range n.waiting {
		w.wake()
	}
}

// luaWait implements w:wait(seconds). It returns on timeout, or once an event has arrived
// since the last wait. It may also return spuriously, so callers must recheck the state.
func (s *Session) luaWait(l *lua.LState) int {
	w := checkHandle(l).watch
	if w == nil || w.fn != nil {
		l.ArgError(1, "wait requires a watch that was created without a callback")
	}
	d := waitMax
	if f := l.OptNumber(2, lua.LNumber(math.Inf(1))); !(f >= lua.LNumber(waitMax.Seconds())) {
		d = Seconds(l, 2)
	}
	switch n := &w.news; {
	case n.changed || n.over:
	case n.blind:
		n.pause = min(max(2*n.pause, lookMin), lookMax)
		l.SetTop(0)
		l.Push(lua.LNumber(min(d, n.pause).Seconds()))
		s.luaSleep(l)
	case n.signaller != "" && s.conf.World == nil:
		s.must(l, n.wait(s, min(d, signalWaitMax)))
	default:
		s.must(l, n.wait(s, d))
	}
	w.news.changed = false
	return 0
}

func (n *news) wait(s *Session, d time.Duration) error {
	t, unset := s.sched.current, func() {}
	err := t.wait(func(wake func()) {
		n.waiting = append(n.waiting, waiter{t, wake})
		unset = s.after(d, wake)
	})
	n.waiting = slices.DeleteFunc(n.waiting, func(w waiter) bool { return w.task == t })
	unset()
	return err
}
