package restore

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

const cleanerScript = `local Cleaner = object "cleaner"
function Cleaner:init() self.runs = 0 end
function Cleaner.replicated:plan(seconds, n) for _ = 1, n do after(seconds, "clean") end end
function Cleaner.replicated:clean() self.runs = self.runs + 1 end
function Cleaner.replicated:count() return self.runs end`

var cleaner = []command.Script{{Name: "cleaner.lua", Source: cleanerScript}}

// restoreHolding replaces the machine with the first state of a new cluster, and returns the number of held timers.
func (m *clockedMachine) restoreHolding() int {
	m.t.Helper()
	dumped := func(dump func(io.Writer) error) io.Reader {
		var b bytes.Buffer
		if err := dump(&b); err != nil {
			m.t.Fatal(err)
		}
		return &b
	}
	r := rebase{Options: Options{HoldOverdue: true}}
	_, dump, err := r.rewrite(dumped(m.Publish().Dump), nil)
	if err == nil {
		m.Machine, err = luafsm.Restore(dumped(dump), luafsm.Options{})
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.now = time.Now()
	return r.result.Held.Timers
}

// Overdue timers wait for a retry, even across a deploy and in machine versions that keep few failed timers
// or none. So does their object's timer that was not due yet.
func TestOverdueTimersAreHeld(t *testing.T) {
	for _, version := range []int{1, 7, 14, luafsm.MachineVersion} {
		m := &clockedMachine{luafsm.New(luafsm.Options{}), t, time.Now().Add(-time.Hour)}
		if version > 1 {
			m.apply(command.AppendUpgrade(nil, version))
		}
		m.apply(command.AppendDeploy(nil, 0, 0, cleaner))
		for range 12 {
			m.call("cleaner", "plan", 60, 100)
		}
		m.call("cleaner", "plan", 7200, 1)
		if held := m.restoreHolding(); held != 1200 {
			t.Fatalf("version %d: %d timers are held, want 1200", version, held)
		}
		if version < luafsm.MachineVersion {
			m.apply(command.AppendUpgrade(nil, luafsm.MachineVersion))
		}
		m.apply(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "cleaner.lua", Source: cleanerScript + "\n-- corrected"}}))
		m.advanceClock(2 * time.Hour)
		if runs := m.call("cleaner", "count"); runs != "[0]" || m.StuckDeadlines() != 1 {
			t.Errorf("version %d: %s timers have fired and %d objects await a retry, want 0 and 1", version, runs, m.StuckDeadlines())
		}
		m.apply(command.AppendTimers(nil, command.RetryTimers, 0))
		m.advanceClock(time.Second)
		if runs := m.call("cleaner", "count"); runs != "[1201]" {
			t.Errorf("version %d: %s timers have fired after the retry, want 1201", version, runs)
		}
	}
}

// A timer that is parked for a missing method would run after the next deploy, so it is held too.
func TestParkedTimersAreHeld(t *testing.T) {
	m := &clockedMachine{luafsm.NewCurrent(luafsm.Options{}), t, time.Now().Add(-time.Hour)}
	m.apply(command.AppendDeploy(nil, 0, 0, cleaner))
	m.call("cleaner", "plan", 60, 1)
	m.apply(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "cleaner.lua", Source: `object "cleaner"`}}))
	m.advanceClock(2 * time.Minute)
	held := m.restoreHolding()
	m.apply(command.AppendDeploy(nil, 0, 0, cleaner))
	m.advanceClock(time.Minute)
	if runs := m.call("cleaner", "count"); held != 1 || runs != "[0]" {
		t.Errorf("%d timers are held and %s have fired, want 1 and 0", held, runs)
	}
}

// Built-in objects still take back what they have lent, but neither delete data nor start work.
func TestBuiltInTimersAfterARestore(t *testing.T) {
	for _, c := range []struct {
		held  int
		calls [][]any
	}{
		{0, [][]any{
			{"lock", "try_acquire", "door", "a", 60}, {"doors", "try_acquire", "door", "a", 60},
			{"rwlock", "try_acquire", "book", "a", "write", 60}, {"lease", "grant", 60}, {"election", "stand", "boss", "a", 60},
			{"semaphore", "configure", "seat", 1}, {"semaphore", "try_acquire", "seat", "a", 60},
			{"barrier", "arrive", "open", "a", 2, 60}, {"registry", "register", "web", "a", "data", 60},
			{"ratelimiter", "define", "api", 1, 100}, {"ratelimiter", "allow", "api", "a", 100},
			{"queue", "put", "job"}, {"queue", "reserve", 60},
		}},
		{3, [][]any{{"kv", "put", "code", "secret", 60}, {"scheduler", "set", "tick", 30}, {"queue", "add", "job", map[string]any{"delay": 60}}}},
	} {
		m := &clockedMachine{luafsm.NewCurrent(luafsm.Options{}), t, time.Now().Add(-time.Hour)}
		m.apply(command.AppendDeploy(nil, 0, 0, scripts.All()))
		m.apply(command.AppendCreate(nil, 0, 0, "doors", "lock"))
		for _, call := range c.calls {
			m.call(call[0].(string), call[1].(string), call[2:]...)
		}
		if _, pending := m.NextTimer(); !pending {
			t.Fatalf("%v sets no timer", c.calls)
		}
		if held := m.restoreHolding(); held != c.held {
			t.Errorf("after %v, %d timers are held, want %d", c.calls, held, c.held)
		}
	}
}
