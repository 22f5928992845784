package shell

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// fakeWorld implements World, the interface that supplies a session's time and randomness. Its
// clock is simulated, and its only events are timers.
type fakeWorld struct {
	now    time.Duration
	timers []*fakeTimer
}

type fakeTimer struct {
	at time.Duration
	f  func()
}

func (h *fakeWorld) Now() time.Time { return time.Unix(1_800_000_000, 0).UTC().Add(h.now) }

func (h *fakeWorld) After(d time.Duration, f func()) (stop func()) {
	g := &fakeTimer{h.now + d, f}
	h.timers = append(h.timers, g)
	return func() { g.f = func() {} }
}

func (h *fakeWorld) Step() bool {
	if len(h.timers) == 0 {
		return false
	}
	first := 0
	for i, g := range h.timers {
		if g.at < h.timers[first].at {
			first = i
		}
	}
	g := h.timers[first]
	h.timers = append(h.timers[:first], h.timers[first+1:]...)
	h.now = g.at
	g.f()
	return true
}

func (h *fakeWorld) Rand(n int) int { return n - 1 }

func (h *fakeWorld) Float() float64 { return 0.25 }

func newSessionInFakeWorld(t *testing.T, conf Config) (*Session, *fakeWorld, *shelltest.Buffer) {
	t.Helper()
	h, out := &fakeWorld{}, shelltest.NewBuffer()
	conf.World, conf.Cluster, conf.Out, conf.Err = h, shelltest.New(), out, out
	s := New(conf)
	t.Cleanup(s.Close)
	return s, h, out
}

// With a simulated clock, an hour of sleeps and timers must pass without any real waiting, and
// tasks must run in the order of their simulated due times.
func TestWorldTime(t *testing.T) {
	s, h, out := newSessionInFakeWorld(t, Config{})
	const src = `
local began, seconds = now(), os.time()
local ticks = 0
local beat = every(600, function() ticks = ticks + 1 end)
after(10, function() print("ten") end)
after(5, function() print("five") end)
sleep(3590)
print(now() - began, os.time() - seconds, ticks, math.random(6), math.random(), os.date("%H:%M"))
beat:stop()
print(pcall(http.get, "http://127.0.0.1:1/"))
`
	if err := s.Run(context.Background(), "t.lua", src, nil); err != nil {
		t.Fatal(err)
	}
	want := "five\nten\n3590\t3590\t5\t6\t0.25\t08:59\nfalse\t"
	if got := out.Take(); !strings.HasPrefix(got, want) || !strings.Contains(got, "the network is not available") {
		t.Errorf("got %q", got)
	}
	if h.now != 3590*time.Second {
		t.Errorf("%v have passed", h.now)
	}
}

// A Process is a group of Lua tasks that simulates a separate client. Killing a Process must cancel
// its timers and end its tasks, even those that are sleeping. The session's other tasks must keep
// running.
func TestProcessDies(t *testing.T) {
	var p *Process
	conf := Config{Open: func(s *Session, l *lua.LState) {
		l.SetGlobal("spawn", l.NewFunction(func(l *lua.LState) int {
			f := l.CheckFunction(1)
			p = s.NewProcess(s.conf.Cluster)
			s.Spawn(p, "process", func(l *lua.LState) error {
				_, err := Call(l, f)
				return err
			})
			return 0
		}))
		l.SetGlobal("kill", l.NewFunction(func(*lua.LState) int {
			p.Kill()
			return 0
		}))
	}}
	s, _, out := newSessionInFakeWorld(t, conf)
	const src = `
spawn(function()
  every(1, function() print("beat") end)
  after(3.2, function() print("once") end)
  pcall(function() sleep(100) print("slept") end)
  print("went on")
end)
every(2, function() print("main") end)
sleep(2.5)
kill()
sleep(2)
`
	if err := s.Run(context.Background(), "t.lua", src, nil); err != nil {
		t.Fatal(err)
	}
	if got, want := out.Take(), "beat\nbeat\nmain\nmain\n"; got != want && got != "beat\nmain\nbeat\nmain\n" {
		t.Errorf("got %q, want %q", got, want)
	}
	if !p.Dead() || len(p.tasks) != 0 {
		t.Errorf("dead %v, %d tasks left", p.Dead(), len(p.tasks))
	}
}

// The instruction limit stops an infinite loop, even if the code catches
// errors.
func TestInstructions(t *testing.T) {
	s, _, _ := newSessionInFakeWorld(t, Config{Instructions: 10_000})
	err := s.Run(context.Background(), "t.lua", `while true do pcall(function() while true do end end) end`, nil)
	if !errors.Is(err, dialect.ErrInstructions) {
		t.Errorf("got %v", err)
	}
}
