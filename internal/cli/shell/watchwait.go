package shell

import (
	"math"
	"slices"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/api"
)

// After a watch fails, the Lua method w:wait falls back to polling. It returns after a
// delay, so that the caller can check for changes itself. The delay doubles each time, from
// lookMin up to lookMax.
const (
	lookMin = 10 * time.Millisecond
	lookMax = 500 * time.Millisecond
)

// waitMax is the timeout that represents an unlimited wait, such as w:wait(math.huge).
const waitMax = 100 * 365 * 24 * time.Hour

// news is the notification state of a watch without a callback. It records whether anything
// has changed since the last wait; multiple changes are coalesced.
type news struct {
	changed bool
	value   lua.LValue    // the value at the watched path; nil if absent or unknown
	waiting []waiter      // woken in FIFO order
	blind   bool          // the watch has failed and delivers no more changes
	over    bool          // client code has stopped the watch
	pause   time.Duration // the current polling delay, used after the watch has failed
}

type waiter struct {
	task *task
	wake func()
}

func (n *news) tell(e client.WatchEvent) {
	for _, c := range api.EventChanges(e) {
		if len(c.Path) == 0 {
			n.value, _ = luaValue(c.Value) // nil on error
		}
	}
	n.changed = true
	n.wake()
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
