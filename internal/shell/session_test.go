package shell

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// While one Lua task waits for a response, other tasks must keep running. Here a timer fires and
// completes a call of its own while the main script is still waiting for its response.
func TestOthersRunWhileOneWaits(t *testing.T) {
	f := shelltest.New()
	f.Held = make(chan func(), 16)
	s, out := newTestSession(t, f)
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		done <- s.Run(context.Background(), "main.lua", `
			after(0, function() print("timer"); counter:inc(10); print("second") end)
			print("first", counter:inc())`, nil)
	}()
	respondToMain := <-f.Held  // responds to the call made by the main script
	respondToTimer := <-f.Held // responds to the call made by the timer
	respondToTimer()
	// The timer's function resumes and finishes while the main script, which started earlier, is
	// still waiting for its response.
	for seen := ""; !strings.Contains(seen, "second\n"); {
		<-out.Written
		seen += out.Take()
	}
	respondToMain()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if got := out.Take(); got != "first\t11\n" {
		t.Fatalf("got %q", got)
	}
}

// Callbacks run in the order in which their responses arrived.
func TestCallbackOrder(t *testing.T) {
	f := shelltest.New()
	f.Held = make(chan func(), 16)
	s, out := newTestSession(t, f)
	if err := s.Run(context.Background(), "main.lua", `for i = 1, 3 do counter.async:inc(i, function(r) print(i, r) end) end`, nil); err != nil {
		t.Fatal(err)
	}
	a, b, c := <-f.Held, <-f.Held, <-f.Held
	c()
	a()
	b()
	if err := s.Drain(context.Background(), true); err != nil {
		t.Fatal(err)
	}
	if got := out.Take(); got != "3\t3\n1\t4\n2\t6\n" {
		t.Fatalf("got %q", got)
	}
}

// A read reflects the script's earlier calls, even asynchronous ones that it
// has not awaited.
func TestReadAfterAsync(t *testing.T) {
	f := shelltest.New()
	f.Held = make(chan func(), 16)
	s, out := newTestSession(t, f)
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		done <- s.Run(context.Background(), "main.lua", `
			counter.async:inc(1, function(r) print("answer", r) end)
			counter.async:get()
			counter.async:inc(1)
			print("read", counter.value)`, nil)
	}()
	first, get, second := <-f.Held, <-f.Held, <-f.Held
	for _, respond := range []func(){second, first} {
		scriptBlocked := make(chan struct{})
		s.sched.post(func() { close(scriptBlocked) })
		<-scriptBlocked // the posted function can run only after the script has blocked on its read
		if n := len(f.Held); n != 0 {
			t.Fatal("the read was sent while a call had no answer")
		}
		respond()
	}
	// Respond to the request for counter.value. Reading a field waits only for earlier calls that
	// change the state, and both inc calls have finished. The script must therefore have sent this
	// request, even though counter.async:get(), which changes nothing, has no response yet.
	(<-f.Held)()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	get()
	if got := out.Take(); got != "answer\t2\nread\t2\n" {
		t.Fatalf("got %q", got)
	}
}

// Without a leader, the shell must not claim that an object or method does not exist, because the
// node's list of objects may be out of date.
func TestMissingWithoutLeader(t *testing.T) {
	f := shelltest.New()
	f.Alone = true
	s, _ := newTestSession(t, f)
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	for _, src := range []string{"news:inc()", "counter:new()", "counter.async:new()"} {
		if err := s.Run(context.Background(), "main.lua", "return "+src, nil); client.CodeOf(err) != command.CodeNoLeader {
			t.Errorf("%s: %v", src, err)
		}
	}
	f.Alone = false
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := s.Run(context.Background(), "main.lua", "counter:new()", nil); client.CodeOf(err) != command.CodeNotFound {
		t.Errorf("with a leader: %v", err)
	}
}

// timeoutSpy is a fake cluster that records the timeout of each call.
type timeoutSpy struct {
	*shelltest.Cluster
	timeouts []time.Duration
}

func (c *timeoutSpy) Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	if op == wire.OpPropose {
		c.timeouts = append(c.timeouts, timeout)
	}
	c.Cluster.Do(op, mode, timeout, payload, done)
}

// The time spent fetching the list of objects counts toward the call's timeout. Otherwise, without
// a leader, the fetch and the call would each wait for the full timeout.
func TestTimeoutIncludesObjectLookup(t *testing.T) {
	c := &timeoutSpy{Cluster: shelltest.New()}
	s := New(Config{Cluster: c, Timeout: time.Hour, Out: io.Discard, Err: io.Discard})
	t.Cleanup(s.Close)
	for range 2 {
		if err := s.CallParsed(context.Background(), nil, "counter", "inc", nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Run(context.Background(), "main.lua", "counter:inc()", nil); err != nil {
		t.Fatal(err)
	}
	if len(c.timeouts) != 3 || c.timeouts[0] >= time.Hour || c.timeouts[1] >= time.Hour || c.timeouts[2] != time.Hour {
		t.Errorf("the calls have %v", c.timeouts)
	}
	c.Alone = true
	s = New(Config{Cluster: c, Timeout: time.Nanosecond, Out: io.Discard, Err: io.Discard})
	t.Cleanup(s.Close)
	err := s.CallParsed(context.Background(), nil, "counter", "inc", nil, nil)
	if client.CodeOf(err) != command.CodeNoLeader || len(c.timeouts) != 3 {
		t.Errorf("%v, %d calls were sent", err, len(c.timeouts))
	}
}

func TestInterrupt(t *testing.T) {
	f := shelltest.New()
	f.Held = make(chan func(), 16)
	for _, src := range []string{"while true do end", "while true do pcall(function() while true do end end) end", "counter:inc()", "sleep(1000)", "counter.value"} {
		s, _ := newTestSession(t, f)
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- s.Input(ctx, "input", 1, src) }()
		cancel()
		if err := <-done; !errors.Is(err, clierr.ErrInterrupted) {
			t.Fatalf("%s: %v", src, err)
		}
		if err := s.Input(context.Background(), "input", 1, "x = 1"); err != nil {
			t.Fatalf("after %s: %v", src, err)
		}
	}
}

// A script must not exit while it has a repeating timer. The timer's callback must never overlap
// with itself: a tick that is due before the previous callback has returned is skipped.
func TestEvery(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	err := s.Run(context.Background(), "main.lua", `
		local n = 0
		local h
		h = every(0.001, function()
			n = n + 1
			print(n, arg[0], arg[1], ...)
			sleep(0.01)
			if n == 3 then h:stop() end
		end)`, []string{"a"})
	if err == nil {
		err = s.Drain(context.Background(), true)
	}
	if err == nil {
		t.Fatal("... outside a vararg function must not compile")
	}
	err = s.Run(context.Background(), "main.lua", `
		local n, first = 0, ...
		local h
		h = every(0.001, function()
			n = n + 1
			print(n, arg[0], arg[1], first)
			sleep(0.01)
			if n == 3 then h:stop() end
		end)`, []string{"a"})
	if err == nil {
		err = s.Drain(context.Background(), true)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := out.Take(); got != "1\tmain.lua\ta\ta\n2\tmain.lua\ta\ta\n3\tmain.lua\ta\ta\n" {
		t.Fatalf("got %q", got)
	}
}

// A shell session sees an object that another client has deployed, without having to call Refresh.
func TestDeployedMeanwhile(t *testing.T) {
	f := shelltest.New()
	s, out := newTestSession(t, f)
	if err := s.Input(context.Background(), "input", 1, "counter:inc()"); err != nil {
		t.Fatal(err)
	}
	f.Create("late", "counter")
	if err := s.Input(context.Background(), "input", 1, "late:inc()"); err != nil {
		t.Fatal(err)
	}
	if got := out.Take(); got != "1\n1\n" {
		t.Fatalf("got %q", got)
	}
}

// A call that had no effect is retried if a retry may succeed. A call that may
// have taken effect is not retried.
func TestRetries(t *testing.T) {
	f := shelltest.New()
	s, out := newTestSession(t, f)
	for code, want := range map[command.Code]string{
		command.CodeNoLeader: "ok", command.CodeOverloaded: "ok", command.CodeClosed: "ok", command.CodeDiverged: "ok",
		command.CodeTimeout: "timeout", command.CodeScript: "script", command.CodeHappened: "happened",
	} {
		f.Refuse.Store(uint32(code))
		err := s.Input(context.Background(), "input", 1, `local ok, err = pcall(counter.inc, counter) print(ok and "ok" or err.code)`)
		if got := strings.TrimSpace(out.Take()); err != nil || got != want {
			t.Errorf("%v: %s, %v, want %s", code, got, err, want)
		}
	}
}

// A lateRefuser rejects each request as overloaded once half its timeout has passed. It has no Exec.
type lateRefuser struct{ Cluster }

func (lateRefuser) Do(_ wire.Op, _ wire.Mode, timeout time.Duration, _ []byte, done func(command.Result, error)) {
	time.Sleep(timeout / 2)
	done(command.Result{}, &command.Error{Code: command.CodeOverloaded})
}

// A call that was queued for much of its timeout is not retried, since it would overtake others.
func TestLateOverloadIsFinal(t *testing.T) {
	s, _ := newTestSession(t, shelltest.New())
	ended := make(chan error, 1)
	s.send(t.Context(), lateRefuser{}, wire.OpPropose, 0, 100*time.Millisecond, nil, func(_ command.Result, err error) { ended <- err })
	if len(ended) == 0 || client.CodeOf(<-ended) != command.CodeOverloaded {
		t.Error("the call was retried")
	}
}

func newTestSession(t *testing.T, f *shelltest.Cluster) (*Session, *shelltest.Buffer) {
	t.Helper()
	out := shelltest.NewBuffer()
	s := New(Config{Cluster: f, Out: out, Err: out})
	t.Cleanup(s.Close)
	return s, out
}

func TestUnawaitedFailure(t *testing.T) {
	const fails = `local h = counter.async:inc("x") counter:get() `
	for code, want := range map[string]string{
		fails:                           "1 asynchronous call failed with no await or callback to receive the error: counter:inc: script: ",
		fails + "exit()":                "1 asynchronous call failed",
		fails + "exit(3)":               "exit 3",
		fails + "pcall(await, h)":       "",
		`counter.async:inc("x", print)`: "",
		`lock.async:fail()`:             "1 asynchronous call failed",
		`local l = {} for i = 1, 40 do l[i] = counter.async:inc("x") end counter:get()
		 for i = 1, 38 do pcall(await, l[i]) end`: "2 asynchronous calls failed",
	} {
		s, _ := newTestSession(t, shelltest.New())
		err := s.Run(t.Context(), "main.lua", code, nil)
		if err == nil {
			err = s.Drain(t.Context(), true)
		}
		if (err == nil) != (want == "") || (err != nil && !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", code, err, want)
		}
	}
}

func TestStopEndsRunningCallbacks(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	if err := s.Run(t.Context(), "main.lua", `after(0, function() print() sleep(1e6) end)`, nil); err != nil {
		t.Fatal(err)
	}
	<-out.Written
	if n, err := s.StopTimers(t.Context()); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), wiretest.Patience)
	defer cancel()
	out.Take()
	if err := errors.Join(s.Run(ctx, "main.lua", `after(0, function() print("new") end)`, nil), s.Drain(ctx, true)); err != nil || out.Take() != "new\n" {
		t.Fatalf("a later timer did not run alone: %v", err)
	}
}

// At a terminal, every input starts at line 1, and the same mistake in another input is a new one.
func TestEachInputGetsItsWarnings(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	for range 2 {
		if err := s.Input(t.Context(), "input", 1, "for _ = 1, 3 do every(9, print, {renewl = true}):stop() end"); err != nil {
			t.Fatal(err)
		}
		if got := out.Take(); strings.Count(got, "warning:") != 1 {
			t.Errorf("got %q, want one warning", got)
		}
	}
}
