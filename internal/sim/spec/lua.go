package spec

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/sim/lab"
)

const (
	// The default timeout and the polling interval of t:eventually.
	eventuallyDefault = 60 * time.Second
	eventuallyEvery   = 100 * time.Millisecond
	// The timeout and the polling interval of t:leader.
	leaderPatience = 30 * time.Second
	leaderEvery    = 10 * time.Millisecond
	// depthMax is the maximum depth to which tables are compared.
	depthMax = 100
	// shownMax is the maximum length of a value in a failure message.
	shownMax = 500
)

// open defines the global Lua function "test".
func (p *testRun) open(_ *shell.Session, l *lua.LState) {
	l.SetGlobal("test", l.NewFunction(func(l *lua.LState) int {
		name, fn := l.CheckString(1), l.CheckFunction(2)
		if strings.TrimSpace(name) == "" || strings.ContainsAny(name, "\r\n") {
			l.ArgError(1, "the test name must be a non-empty, single-line string")
		}
		if slices.Contains(p.names, name) {
			l.RaiseError("two tests are named '%s'", name)
		}
		p.names = append(p.names, name)
		if name == p.name {
			p.run = fn
		}
		return 0
	}))
}

// newT creates the table t that is passed to a test function.
func (p *testRun) newT(l *lua.LState) *lua.LTable {
	t := l.NewTable()
	t.RawSetString("name", lua.LString(p.name))
	t.RawSetString("seed", lua.LNumber(p.seed))
	guard(l, t, "t", p.methods())
	return t
}

func (p *testRun) methods() map[string]lua.LGFunction {
	return map[string]lua.LGFunction{
		"equal": p.equal, "differ": p.differ, "truthy": p.truthy, "falsy": p.falsy, "near": p.near, "fails": p.fails,
		"eventually": p.eventually, "fail": p.fail, "skip": p.skip, "log": p.log, "sleep": p.sleep, "followers": p.followers,
		"kill": p.kill, "cut": p.cutOff, "client": p.client, "user": p.user,
		"nodes":   func(l *lua.LState) int { return shell.Return(l, list(p.world.Nodes())) },
		"leader":  func(l *lua.LState) int { return shell.Return(l, lua.LString(p.awaitLeader(l))) },
		"restart": func(l *lua.LState) int { return onNode(l, p.world.Restart) },
		"heal":    func(*lua.LState) int { p.world.Heal(); return 0 },
		"calm":    func(*lua.LState) int { p.world.Calm(); return 0 }, // stop injecting random faults
	}
}

// guard adds methods to a table, and makes reading any unknown field an error.
func guard(l *lua.LState, t *lua.LTable, name string, methods map[string]lua.LGFunction) {
	names := make([]string, 0, len(methods))
	for m, f := range methods {
		t.RawSetString(m, l.NewFunction(func(l *lua.LState) int {
			if l.Get(1) != t {
				l.RaiseError("%s.%s(...) must be called with a colon: write %s:%s(...)", name, m, name, m)
			}
			return f(l)
		}))
		names = append(names, m)
	}
	slices.Sort(names)
	mt := l.NewTable()
	mt.RawSetString("__index", l.NewFunction(func(l *lua.LState) int {
		hint := ""
		if name == "client" {
			hint = "; to make a call as this client, write c:run(function() return counter:inc() end)"
		}
		l.RaiseError("%s has no '%s'; it has %s%s", name, l.Get(2).String(), strings.Join(names, ", "), hint)
		return 0
	}))
	t.Metatable = mt
}

// raise fails the test. If Lua argument n is not nil, it is prepended to the message.
func (p *testRun) raise(l *lua.LState, n int, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if why := l.Get(n); why != lua.LNil {
		text = p.session.Text(why) + ": " + text
	}
	l.Error(lua.LString(l.Where(1)+" "+text), 0)
}

func show(v lua.LValue) string {
	text := shell.Format(v)
	if len(text) > shownMax {
		text = strings.ToValidUTF8(text[:shownMax], "") + "..."
	}
	return text
}

// same reports whether two values are deeply equal.
func same(a, b lua.LValue, depth int) bool {
	ta, ok := a.(*lua.LTable)
	tb, both := b.(*lua.LTable)
	if !ok || !both || ta == tb || depth > depthMax {
		return a == b
	}
	size := func(t *lua.LTable) (n int) {
		t.ForEach(func(lua.LValue, lua.LValue) { n++ })
		return n
	}
	equal := size(ta) == size(tb)
	ta.ForEach(func(k, v lua.LValue) { equal = equal && same(v, tb.RawGet(k), depth+1) })
	return equal
}

// equal implements t:equal(got, want [, why]).
func (p *testRun) equal(l *lua.LState) int {
	if got, want := l.Get(2), l.Get(3); !same(got, want, 0) {
		p.raise(l, 4, "got %s, want %s", show(got), show(want))
	}
	return 0
}

// differ implements t:differ(got, other [, why]).
func (p *testRun) differ(l *lua.LState) int {
	if got := l.Get(2); same(got, l.Get(3), 0) {
		p.raise(l, 4, "got %s, want a different value", show(got))
	}
	return 0
}

// truthy implements t:truthy(v [, why]), which returns v.
func (p *testRun) truthy(l *lua.LState) int {
	if v := l.Get(2); !lua.LVAsBool(v) {
		p.raise(l, 3, "got %s, want a truthy value", show(v))
	}
	return shell.Return(l, l.Get(2))
}

// falsy implements t:falsy(v [, why]).
func (p *testRun) falsy(l *lua.LState) int {
	if v := l.Get(2); lua.LVAsBool(v) {
		p.raise(l, 3, "got %s, want nil or false", show(v))
	}
	return 0
}

// near implements t:near(got, want, tolerance [, why]).
func (p *testRun) near(l *lua.LState) int {
	got, ok := l.Get(2).(lua.LNumber)
	want, most := l.CheckNumber(3), l.CheckNumber(4)
	if !ok || !(math.Abs(float64(got-want)) <= float64(most)) {
		p.raise(l, 5, "got %s, want %s with a tolerance of %s", show(l.Get(2)), show(want), show(most))
	}
	return 0
}

// fails implements t:fails([code or text,] f, ...), which returns the error.
func (p *testRun) fails(l *lua.LState) int {
	want, at := "", 2
	if s, ok := l.Get(2).(lua.LString); ok {
		want, at = string(s), 3
	}
	fn := l.CheckFunction(at)
	_, err := shell.Call(l, fn, shell.Args(l, at+1)...)
	var api *lua.ApiError
	if err == nil {
		p.raise(l, 0, "no error was raised%s", wanted(want))
	}
	if !errors.As(err, &api) {
		p.session.Raise(l, err)
	}
	raised, text := api.Object, p.session.Text(api.Object)
	_, isCode := command.ParseCode(want)
	fits := strings.Contains(text, want)
	if c, ok := p.session.CallError(raised); ok && isCode {
		fits = c.Code.String() == want
	}
	if !fits {
		p.raise(l, 0, "got error %s%s", text, wanted(want))
	}
	return shell.Return(l, raised)
}

func wanted(want string) string {
	if want == "" {
		return ""
	}
	return ", want " + want
}

// eventually implements t:eventually(f [, seconds [, why]]), which returns f's results.
func (p *testRun) eventually(l *lua.LState) int {
	fn, within := l.CheckFunction(2), eventuallyDefault
	if l.Get(3) != lua.LNil {
		within = shell.Seconds(l, 3)
	}
	for end := p.world.Elapsed() + within; ; {
		values, err := shell.Call(l, fn)
		if api, ok := errors.AsType[*lua.ApiError](err); ok {
			l.Error(api.Object, 0)
		}
		if len(values) > 0 && lua.LVAsBool(values[0]) {
			return shell.Return(l, values...)
		}
		if p.world.Elapsed() >= end {
			p.raise(l, 4, "condition not met within %v", within)
		}
		p.pause(l, eventuallyEvery)
	}
}

// fail implements t:fail([why]).
func (p *testRun) fail(l *lua.LState) int {
	l.Error(lua.LString(l.Where(1)+" "+l.OptString(2, "failed")), 0)
	return 0
}

// skip implements t:skip([why]).
func (p *testRun) skip(l *lua.LState) int {
	p.skipped = l.OptString(2, "no reason given")
	l.RaiseError("skipped")
	return 0
}

// log implements t:log(...), which adds a line to the test's output and to the trace.
func (p *testRun) log(l *lua.LState) int {
	var parts []string
	for _, v := range shell.Args(l, 2) {
		parts = append(parts, p.session.Text(v))
	}
	text := strings.Join(parts, "\t")
	p.world.Tell("%s", text)
	fmt.Fprintln(p, text)
	return 0
}

func (p *testRun) pause(l *lua.LState, d time.Duration) {
	if err := p.session.Sleep(d); err != nil {
		p.session.Raise(l, err)
	}
}

// sleep implements t:sleep(seconds).
func (p *testRun) sleep(l *lua.LState) int {
	p.pause(l, shell.Seconds(l, 2))
	return 0
}

func list(names []string) *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	for i, n := range names {
		t.RawSetInt(i+1, lua.LString(n))
	}
	return t
}

// awaitLeader waits for a leader that a majority follows, and returns its name.
func (p *testRun) awaitLeader(l *lua.LState) string {
	for end := p.world.Elapsed() + leaderPatience; ; {
		if name := p.world.Leader(); name != "" {
			return name
		}
		if p.world.Elapsed() >= end {
			p.raise(l, 0, "no leader within %v", leaderPatience)
		}
		p.pause(l, leaderEvery)
	}
}

// followers implements t:followers(), which returns all nodes except the leader and killed
// ones.
func (p *testRun) followers(l *lua.LState) int {
	leader := p.awaitLeader(l)
	l.Push(list(slices.DeleteFunc(p.world.Nodes(), func(n string) bool {
		return n == leader || p.world.Killed(n)
	})))
	return 1
}

// onNode calls f with the node name given as the second Lua argument.
func onNode(l *lua.LState, f func(name string) error) int {
	if err := f(l.CheckString(2)); err != nil {
		l.ArgError(2, err.Error())
	}
	return 0
}

// kill implements t:kill(node) and t:kill(client).
func (p *testRun) kill(l *lua.LState) int {
	if t, ok := l.Get(2).(*lua.LTable); ok {
		if kill, ok := t.RawGetString("kill").(*lua.LFunction); ok {
			l.Push(kill)
			l.Push(t)
			l.Call(1, 0)
			return 0
		}
	}
	return onNode(l, p.world.Kill)
}

// cutOff implements t:cut(node), which isolates a node, and t:cut(node, node).
func (p *testRun) cutOff(l *lua.LState) int {
	if l.Get(3) == lua.LNil {
		return onNode(l, p.world.Isolate)
	}
	other := l.CheckString(3)
	return onNode(l, func(name string) error { return p.world.Cut(name, other) })
}

// client implements t:client([name]), which returns a separate client that can be killed.
// Within a test, calls with the same name return the same client, even if it was killed.
// Without a name, each call returns a new client.
func (p *testRun) client(l *lua.LState) int {
	name := l.OptString(2, "")
	if t := p.clients[name]; t != nil {
		return shell.Return(l, t)
	}
	named := name != ""
	if !named {
		name = "client"
	}
	t := p.newProgram(l, p.world.NewClient(name))
	if named {
		p.clients[name] = t
	}
	return shell.Return(l, t)
}

// user implements t:user(name [, permission...]), which returns a client logged in as a new
// user. The default permission is "call". Later calls with only the name return the same
// client.
func (p *testRun) user(l *lua.LState) int {
	name, permissions := l.CheckString(2), []string(nil)
	for i := 3; i <= l.GetTop(); i++ {
		permissions = append(permissions, l.CheckString(i))
	}
	key := "user\x00" + name
	if p.clients[key] == nil {
		if permissions == nil {
			permissions = []string{"call"}
		}
		c, err := p.world.NewUser(name, permissions)
		if err != nil {
			l.RaiseError("%v", err)
		}
		p.clients[key] = p.newProgram(l, c)
	} else if permissions != nil {
		l.RaiseError("user %s already exists", name)
	}
	return shell.Return(l, p.clients[key])
}

func (p *testRun) newProgram(l *lua.LState, client *lab.Client) *lua.LTable {
	c := &program{p, client, p.session.NewProcess(Connection{client})}
	t := l.NewTable()
	t.RawSetString("name", lua.LString(client.Name()))
	guard(l, t, "client", c.methods())
	return t
}

// program is a client created by t:client or t:user.
type program struct {
	testRun *testRun
	client  *lab.Client
	process *shell.Process
}

func (c *program) methods() map[string]lua.LGFunction {
	return map[string]lua.LGFunction{"run": c.run, "start": c.start, "kill": c.kill,
		"dead": func(l *lua.LState) int { return shell.Return(l, lua.LBool(c.process.Dead())) }}
}

// function returns the function and arguments passed to c:run or c:start.
func (c *program) function(l *lua.LState) (fn *lua.LFunction, args []lua.LValue) {
	fn = l.CheckFunction(2)
	if c.process.Dead() {
		l.RaiseError("client %s has been killed", c.client.Name())
	}
	return fn, shell.Args(l, 3)
}

// run implements c:run(f, ...), which calls f as the client and returns its results.
func (c *program) run(l *lua.LState) int {
	fn, args := c.function(l)
	var values []lua.LValue
	err := c.testRun.session.As(c.process, func(l *lua.LState) (err error) {
		values, err = shell.Call(l, fn, args...)
		return err
	})
	var api *lua.ApiError
	switch {
	case c.process.Dead():
		l.RaiseError("client %s died", c.client.Name())
	case errors.As(err, &api):
		l.Error(api.Object, 0)
	case err != nil:
		c.testRun.session.Raise(l, err)
	}
	return shell.Return(l, values...)
}

// start implements c:start(f, ...), which calls f as the client in the background.
func (c *program) start(l *lua.LState) int {
	fn, args := c.function(l)
	c.testRun.session.Spawn(c.process, "client "+c.client.Name(), func(l *lua.LState) error {
		_, err := shell.Call(l, fn, args...)
		return c.testRun.locate(err)
	})
	return 0
}

// kill implements c:kill(), which stops all of the client's tasks as if its process were
// killed.
func (c *program) kill(*lua.LState) int {
	c.client.Kill()
	c.process.Kill()
	return 0
}
