package restore

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// clockedMachine is a state machine whose time the test controls. Each command is applied with the
// timestamp in the field now.
type clockedMachine struct {
	*luafsm.Machine
	t   *testing.T
	now time.Time
}

func (m *clockedMachine) values(result []byte) string {
	m.t.Helper()
	d := codec.NewDecoder(result)
	res, err := command.DecodeResult(&d)
	if err != nil || res.Code != command.CodeOK {
		m.t.Fatalf("%v: %s", err, res.Message)
	}
	values, err := client.DecodeValues(res.Values)
	if err != nil {
		m.t.Fatal(err)
	}
	return fmt.Sprint(values)
}

func (m *clockedMachine) apply(cmd []byte) string {
	m.t.Helper()
	data := codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: m.now.UnixMilli(), Count: 1}), cmd)
	var results luafsm.Results
	m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &results)
	return m.values(results.At(0))
}

func (m *clockedMachine) call(object, method string, args ...any) string {
	m.t.Helper()
	encoded, err := client.EncodeArgs(args...)
	if err != nil {
		m.t.Fatal(err)
	}
	return m.apply(command.AppendCall(nil, 0, 0, object, method, encoded))
}

// advanceClock advances the clock and fires the timers that are due.
func (m *clockedMachine) advanceClock(d time.Duration) {
	for m.now = m.now.Add(d); m.apply(command.AppendTick(nil)) != "[0]"; {
	}
}

func (m *clockedMachine) state(object string) string {
	v := m.Publish()
	defer v.Release()
	return m.values(luafsm.NewQuerier().Query(v, command.AppendGet(nil, object, nil), nil))
}

func TestResetClock(t *testing.T) {
	// Set the clock far into the future, to a Unix time that starts with the digits 7777. The
	// regular expression futureTimePattern can then tell these timestamps from all other numbers in
	// an object's state. It matches only at the start of a number, because the current time can have
	// these digits in the middle.
	futureTime, futureTimePattern := time.Unix(7_777_000_000, 0), regexp.MustCompile(`[^\d.]7\.?777`)
	if present := "at:1.798504777739e+09 ms:1798504777739 s:1798507777.7777"; futureTimePattern.MatchString(present) {
		t.Fatalf("the pattern takes a time in %q for one in the future", present)
	}
	m := &clockedMachine{luafsm.NewCurrent(luafsm.Options{}), t, futureTime}
	m.apply(command.AppendDeploy(nil, 0, 0, scripts.All()))
	m.apply(command.AppendCreate(nil, 0, 0, "doors", "lock"))
	for _, c := range [][]any{
		{"scheduler", "set", "tick", 30},
		{"barrier", "arrive", "done", "a", 1, 60}, {"barrier", "arrive", "open", "a", 2, 60},
		{"election", "stand", "boss", "a", 60},
		{"lease", "grant", 60},
		{"ledger", "open", "a"}, {"ledger", "deposit", "a", 1, "key"},
		{"lock", "try_acquire", "door", "a", 60}, {"lock", "acquire", "door", "b", 60, 90},
		{"doors", "try_acquire", "door", "a", 60},
		{"queue", "put", "job"}, {"queue", "reserve", 60},
		{"pqueue", "put", "job", 1}, {"pqueue", "reserve", 60},
		{"ratelimiter", "define", "api", 1, 100}, {"ratelimiter", "allow", "api", "a", 100},
		{"registry", "register", "web", "a", "data", 60},
		{"rwlock", "try_acquire", "book", "a", "write", 60}, {"rwlock", "acquire", "book", "b", "write", 60, 90},
		{"semaphore", "configure", "seat", 1}, {"semaphore", "try_acquire", "seat", "a", 60}, {"semaphore", "acquire", "seat", "b", 60, 90},
		{"kv", "set", "expires", futureTime.Unix()}, {"kv", "put", "code", "secret", 60},
	} {
		m.call(c[0].(string), c[1].(string), c[2:]...)
	}
	m.advanceClock(40 * time.Second)
	m.call("scheduler", "claim", "tick")
	for _, s := range scripts.All() {
		name := strings.TrimSuffix(s.Name, ".lua")
		times := builtin.Named(name).Times
		if (times == nil && strings.Contains(s.Source, "after(")) || (times != nil && !futureTimePattern.MatchString(m.state(name))) {
			t.Errorf("%s sets timers and has no Times in package builtin, or this test stores no time in it", s.Name)
		}
	}

	var backup, restored bytes.Buffer
	r := rebase{ResetClock: true}
	if err := m.Publish().Dump(&backup); err != nil {
		t.Fatal(err)
	}
	_, dump, err := r.rewrite(&backup, nil)
	if err == nil {
		err = dump(&restored)
	}
	if err == nil {
		m.Machine, err = luafsm.Restore(&restored, luafsm.Options{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if m.now = time.UnixMilli(m.Clock()); time.Since(m.now).Abs() > time.Minute || !r.result.ClockReset {
		t.Fatalf("the log clock is %v: %+v", m.now, r.result)
	}
	for _, s := range append(scripts.All(), command.Script{Name: "doors"}) {
		name := strings.TrimSuffix(s.Name, ".lua")
		// The restore must have corrected the timestamps that the built-in objects maintain. The
		// timestamp in kv is a value that a user stored, so it must be unchanged.
		if state := m.state(name); futureTimePattern.MatchString(state) != (name == "kv") {
			t.Errorf("%s is %s", name, state)
		}
	}

	// At the time of the backup, the lock was due to expire and the scheduler's timer was due to
	// fire in 20 seconds. Both must still be pending 19 seconds after the restore. After 2 more
	// seconds, the lock must have expired and the timer must have fired.
	for _, step := range []struct {
		advance time.Duration
		wantDue bool
	}{{19 * time.Second, false}, {2 * time.Second, true}} {
		m.advanceClock(step.advance)
		if expired := !strings.Contains(m.state("lock"), "owner:a"); expired != step.wantDue {
			t.Errorf("due: %v, the lock is %s", step.wantDue, m.state("lock"))
		}
		if expired := !strings.Contains(m.state("kv"), "secret"); expired != step.wantDue {
			t.Errorf("due: %v, kv is %s", step.wantDue, m.state("kv"))
		}
		if claimed := m.call("scheduler", "claim", "tick"); strings.HasPrefix(claimed, "[2 ") != step.wantDue {
			t.Errorf("due: %v, the claim returns %s", step.wantDue, claimed)
		}
	}
}
