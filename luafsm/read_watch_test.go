package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

const watched = `local T = object("t", {version = 1})
function T:init() self.n, self.data, self.list = 0, {colour = "red", size = {w = 1}}, {"a", "b"} end
function T.replicated:inc() self.n = self.n + 1 return self.n end
function T.replicated:fail() self.n = 99; emit("e", 99); error("no") end
function T.replicated:caught() pcall(function() self.n = 50; error("x") end); self.n = self.n + 1 end
function T.replicated:put(k, v) self.data[k] = v end
function T.replicated:data_is(v) self.data = v end
function T.replicated:fix(v) self.data.colour = v; self.data = copy(self.data) end
function T.replicated:front(v) table.insert(self.list, 1, v) end
function T.replicated:push(v) table.insert(self.list, v) end
function T.replicated:say(...) emit(...) end
function T.replicated:bad() emit("e", 1); self.n = print end
function T.replicated:later() after(0, "inc"); after(0, "fail"); after(0, "inc") end
function T.replicated:big(n) self.blob = ("x"):rep(n) end
function T.replicated:wide(n) self.blob = {}; for i = 1, n do self.blob[i] = i end end
`

// watchRig is a rig with named watches.
type watchRig struct {
	*rig
	names map[*Watch]string
}

func newWatchRig(t *testing.T) *watchRig {
	r := newRig(t)
	r.mustDeploy("t.lua", watched)
	return &watchRig{r, map[*Watch]string{}}
}

// watchPath starts a watch on a path of the form object.key.key. A key that is a digit is treated
// as a number.
func (r *watchRig) watchPath(path string) *Watch {
	parts := strings.Split(path, ".")
	var keys []lua.LValue
	for _, p := range parts[1:] {
		n := 0
		if len(p) == 1 && p[0] <= '9' {
			fmt.Sscan(p, &n) // can't fail, because p is a single digit
			keys = append(keys, lua.LNumber(n))
			continue
		}
		keys = append(keys, lua.LString(p))
	}
	w := r.m.WatchPlace(parts[0], keys)
	r.names[w] = path
	return w
}

func (r *watchRig) watchTopic(name string) *Watch {
	w := r.m.WatchTopic(name)
	r.names[w] = "@" + name
	return w
}

// lastChanges formats the changes made by the last entry.
func (r *watchRig) lastChanges() string {
	var out []string
	for _, c := range r.m.Changes() {
		line := fmt.Sprintf("%d %s", c.Index, r.names[c.Watch])
		switch {
		case c.Event.Seq != 0:
			line += fmt.Sprintf(" #%d@%d %s.%s(%s)", c.Event.Seq, c.Event.Index, c.Event.Object, c.Event.Topic, showValues(c.Event.Values))
		case c.TooLarge:
			line += "[" + showValues(c.Path) + "] too large"
		case c.Value == nil:
			line += "[" + showValues(c.Path) + "] gone"
		default:
			line += "[" + showValues(c.Path) + "]=" + showValues(append([]byte{0x91}, c.Value...))
		}
		out = append(out, line)
	}
	return strings.Join(out, "; ")
}

// When one log entry holds several calls, a watch must report each call's changes with the log
// index of that call. A call that fails must report no changes.
func TestWatchCalls(t *testing.T) {
	r := newWatchRig(t)
	r.call("t", "inc")
	r.expect("nobody watches", r.lastChanges(), "")
	r.watchPath("t")
	call := func(m string, a ...any) []byte { return command.AppendCall(nil, 0, 0, "t", m, args(a...)) }
	r.apply(call("inc"), call("fail"), call("inc"), call("caught"))
	r.expect("a batch", r.lastChanges(), "3 t[n]=2; 5 t[n]=3; 6 t[n]=4")
	r.expect("they are given once", r.lastChanges(), "")
	r.call("t", "fail")
	r.expect("rolled back", r.lastChanges(), "")
	r.m.DryRun(call("inc"), r.clock, nil)
	r.expect("tried only", r.lastChanges(), "")
	r.call("t", "put", "colour", "red")
	r.expect("the same value", r.lastChanges(), "")
	r.call("t", "put", "colour", nil)
	r.expect("removed", r.lastChanges(), "9 t[data colour] gone")
	r.call("t", "push", "c")
	r.expect("appended", r.lastChanges(), `10 t[list 3]=c`)
	r.call("t", "front", "z")
	r.expect("moved", r.lastChanges(), `11 t[list]={z,a,b,c}`)
}

func TestWatchPlaces(t *testing.T) {
	r := newWatchRig(t)
	for _, p := range []string{"t.data.colour", "t.data.size.w", "t.data", "t.list.1", "t.none", "u"} {
		r.watchPath(p)
	}
	r.call("t", "inc")
	r.expect("elsewhere", r.lastChanges(), "")
	r.call("t", "put", "colour", "blue")
	r.expect("there", r.lastChanges(), "3 t.data[colour]=blue; 3 t.data.colour[]=blue")
	r.call("t", "data_is", nil)
	r.expect("above, gone", r.lastChanges(), "4 t.data[] gone; 4 t.data.colour[] gone; 4 t.data.size.w[] gone")
	r.call("t", "data_is", 5)
	r.expect("above, no table", r.lastChanges(), "5 t.data[]=5")
	r.call("t", "data_is", []byte{0x81, 0xa6, 'c', 'o', 'l', 'o', 'u', 'r', 1})
	r.expect("above, back", r.lastChanges(), "6 t.data[]={colour=1}; 6 t.data.colour[]=1")
	r.call("t", "fix", 2)
	r.expect("written, then replaced by a copy", r.lastChanges(), "7 t.data[]={colour=2}; 7 t.data.colour[]=2")
	r.call("t", "fix", 2)
	r.expect("a copy with the same", r.lastChanges(), "8 t.data[]={colour=2}")
	r.call("t", "front", "z")
	r.expect("a sequence that moved", r.lastChanges(), "9 t.list.1[]=z")
	r.cmd(command.AppendCreate(nil, 0, 0, "u", "t"))
	r.expect("an object that comes", r.lastChanges(), "10 u[]={data={colour=red,size={w=1}},list={a,b},n=0}")
	r.call("u", "inc")
	r.expect("another instance", r.lastChanges(), "11 u[n]=1")
	r.cmd(command.AppendDrop(nil, 0, 0, "u"))
	r.expect("an object that goes", r.lastChanges(), "12 u[] gone")
}

// If several watches cover the same data, a call's changes must be grouped by watch, not
// interleaved. When an object is dropped, the watch created by WatchDrop must be notified before
// the watches on the object's data. A watch on a path that had no value must not be notified of the
// drop.
func TestWatchOrder(t *testing.T) {
	r := newWatchRig(t)
	r.mustDeploy("u.lua", `local U = object "u"
function U:init() self.d = {} end
function U.replicated:both() self.d.a, self.d.b = 1, 1; self.d.c = 2 end`)
	r.watchPath("u")
	r.watchPath("u.d")
	r.watchPath("u.none")
	r.names[r.m.WatchDrop("u")] = "drop"
	r.call("u", "both")
	if got := r.lastChanges(); strings.Count(got[:strings.Index(got, "u.d[")], "u[d ") != 3 {
		t.Errorf("interleaved: %s", got)
	}
	r.cmd(command.AppendDrop(nil, 0, 0, "u"))
	var order []string
	for _, c := range r.m.Changes() {
		order = append(order, r.names[c.Watch])
	}
	r.expect("dropped", fmt.Sprint(order), "[drop u u.d]")
}

func TestWatchEvents(t *testing.T) {
	r := newWatchRig(t)
	r.watchTopic("e")
	r.watchTopic(TopicAll)
	r.call("t", "say", "e", 1, "x")
	r.expect("both", r.lastChanges(), "2 @e #1@2 t.e(1 x); 2 @* #1@2 t.e(1 x)")
	r.call("t", "say", "f")
	r.expect("one", r.lastChanges(), "3 @* #2@3 t.f()")
	r.call("t", "fail")
	r.expect("rolled back", r.lastChanges(), "")
	r.call("t", "bad")
	r.expect("refused by the commit", r.lastChanges(), "")
	r.m.DryRun(command.AppendCall(nil, 0, 0, "t", "say", args("e")), r.clock, nil)
	r.expect("tried only", r.lastChanges(), "")
	r.watchPath("t.n")
	r.call("t", "later")
	r.clock++
	r.apply(command.AppendTick(nil), command.AppendTick(nil), command.AppendTick(nil))
	r.expect("timers, one of which fails", r.lastChanges(), "7 t.n[]=1; 9 t.n[]=2")
}

// Watching the same path twice returns the same reference-counted watch. After the last Release,
// the watch must receive no more changes, and the state machine must no longer track it.
func TestWatchRelease(t *testing.T) {
	r := newWatchRig(t)
	a, b := r.watchPath("t.n"), r.watchPath("t.n")
	if a != b {
		t.Fatal("two watches of one place")
	}
	a.Release()
	r.call("t", "inc")
	r.expect("one holds it", r.lastChanges(), "2 t.n[]=1")
	a.Release()
	e := r.watchTopic("e")
	e.Release()
	r.call("t", "inc")
	r.call("t", "say", "e")
	r.expect("nobody holds it", r.lastChanges(), "")
	if len(r.m.watches.objects) != 0 || len(r.m.watches.topics) != 0 {
		t.Errorf("%d objects and %d topics are watched", len(r.m.watches.objects), len(r.m.watches.topics))
	}
	r.watchPath("t.n")
	r.call("t", "inc")
	r.expect("again", r.lastChanges(), "5 t.n[]=3")
	r.watchPath("t.data.size.w").Release()
	r.watchPath("t.data.size.w").Release()
	r.watchPath("t.data.colour").Release()
	r.watchPath("t.data.colour")
	r.call("t", "put", "colour", "blue")
	r.expect("released, and taken again", r.lastChanges(), "6 t.data.colour[]=blue")
	if below := r.m.watches.objects["t"].below[state.KeyOf(lua.LString("data"))].below; len(below) != 1 {
		t.Errorf("%d places below data", len(below))
	}
}

// The size of the changes reported to watches is limited, both per change and per log entry. A
// change that exceeds a limit must be reported as "too large", without its value.
func TestWatchTooLarge(t *testing.T) {
	r := newWatchRig(t)
	r.watchPath("t.blob")
	r.call("t", "big", changeBytesMax)
	r.expect("bytes", r.lastChanges(), "2 t.blob[] too large")
	r.call("t", "wide", changeEntriesMax+1)
	r.expect("entries", r.lastChanges(), "3 t.blob[] too large")
	const each = changeBytesMax - 100
	var cmds [][]byte
	for i := range changesBytesMax/each + 2 {
		cmds = append(cmds, command.AppendCall(nil, 0, 0, "t", "big", args(each+i)))
	}
	r.apply(cmds...)
	sent, bytes := 0, 0
	for _, c := range r.m.Changes() {
		bytes += len(c.Value)
		if !c.TooLarge {
			sent++
		}
	}
	if bytes > changesBytesMax || sent != changesBytesMax/each {
		t.Errorf("%d bytes in %d changes of one entry", bytes, sent)
	}
}
