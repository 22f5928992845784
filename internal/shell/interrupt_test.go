package shell

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// interrupt runs an input, and interrupts it after a second.
func (b *nodeSession) interrupt(source string) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	defer time.AfterFunc(time.Second, cancel).Stop()
	if err := b.session.Input(ctx, "input", 1, source); !errors.Is(err, clierr.ErrInterrupted) {
		b.t.Fatalf("%s: got %v, want an interrupt", source, err)
	}
}

func (b *nodeSession) expectOutput(want string) {
	b.t.Helper()
	if got := b.out.Take(); got != want {
		b.t.Errorf("printed %q, want %q", got, want)
	}
}

// Each helper that waits is interrupted: at the prompt, by .stop, and by the end of the session.
func TestInterruptedWaiterLeaves(t *testing.T) {
	effort.Long(t)
	for object, c := range map[string]struct{ block, wait, waiters string }{
		"lock": {
			`lock:try_acquire("a", "ann", 600)`, `lock:hold("a", "ben", 600, nil, 600)`, `table.size(lock.held.a.line or {})`,
		},
		"rwlock": {
			`rwlock:try_acquire("a", "ann", "read", 600)`, `rwlock:hold("a", "ben", "write", 600, nil, 600)`, `(select(3, rwlock:status("a")))`,
		},
		"semaphore": {
			`semaphore:configure("a", 1) semaphore:try_acquire("a", "ann", 600)`, `semaphore:hold("a", "ben", 600, nil, 600)`,
			`(select(3, semaphore:status("a")))`,
		},
		"barrier": {
			`barrier:arrive("a", "ann", 3, 600)`, `barrier:wait("a", "ben", 3)`, `barrier:status("a") - 1`,
		},
	} {
		memnet.Run(t, object, func(t *testing.T) {
			b := startNodeSession(t, object)
			b.run("do " + c.block + " end")
			b.interrupt(c.wait)
			b.run(c.waiters)
			b.expectOutput("0\n")
			if n, err := b.session.StopTimers(t.Context()); n != 0 || err != nil {
				t.Errorf("%d watches or timers are left (%v)", n, err)
			}

			background := "after(0, function() " + c.wait + " end) sleep(1) return " + c.waiters
			b.run(background)
			if _, err := b.session.StopTimers(t.Context()); err != nil {
				t.Fatal(err)
			}
			b.run(c.waiters)
			b.expectOutput("1\n0\n")

			b.run(background)
			b.session.Close()
			b.session = New(b.session.Config())
			b.run(c.waiters)
			b.expectOutput("1\n0\n")
		})
	}
}

// slowAcquirer is a client whose calls of acquire reach the cluster late, as they do after a retry.
type slowAcquirer struct{ *client.Client }

func (c slowAcquirer) Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	if op == wire.OpPropose && bytes.Contains(payload, []byte("acquire")) {
		time.AfterFunc(2*time.Second, func() { c.Client.Do(op, mode, timeout, payload, done) })
		return
	}
	c.Client.Do(op, mode, timeout, payload, done)
}

// The interrupt comes while acquire is in flight. The release must not overtake it.
func TestCleanupFollowsInterruptedCall(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := startNodeSession(t, "lock")
		if err := b.session.Use(t.Context(), slowAcquirer{b.direct}); err != nil {
			t.Fatal(err)
		}
		b.interrupt(`lock:hold("a", "ben", 600, nil, 600)`)
		b.run(`sleep(10) return lock:is_acquired("a")`)
		b.expectOutput("nil\n")
	})
}

func TestCleanupTakesBoundedTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := startNodeSession(t)
		b.interrupt(`for i = 1, 3 do os.on_interrupt(function() sleep(3) end) end sleep(600)`)
		began := time.Now()
		b.session.Close()
		if took := time.Since(began); took != cleanupTimeout {
			t.Errorf("the cleanups took %v, want %v", took, cleanupTimeout)
		}
		if got := b.out.Take(); !strings.Contains(got, "did not finish within 5s") {
			t.Errorf("printed %q, want a warning", got)
		}
	})
}

// Cleanups run newest first, even after one has failed, and only if their own input is interrupted.
func TestWhichCleanupsRun(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := startNodeSession(t, "lock")
		b.run(`function say(text) return os.on_interrupt(function() print(text) end) end`)
		b.run(`do say("an earlier input") end`)
		b.interrupt(`say("first") say("stopped"):stop() os.on_interrupt(function() error("broken") end) say("last")
			held = lock:hold("a", "ben") sleep(600)`)
		b.run(`(lock:is_acquired("a"))`)
		lines := strings.Split(b.out.Take(), "\n")
		if len(lines) != 5 || lines[0] != "last" || !strings.Contains(lines[1], "broken") || lines[2] != "first" || lines[3] != "ben" {
			t.Errorf("printed %q, want last, a warning, first, and that ben still holds the lock", lines)
		}
	})
}

// Programs may use the name on_interrupt for an object, or for a function that no helper calls.
func TestOnInterruptIsAFreeName(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		b := startNodeSession(t, "counter", "lock")
		b.run(`do object("on_interrupt", "counter") end`)
		b.run(`print((on_interrupt:inc()))`)
		b.expectOutput("1\n")
		b.run(`function on_interrupt() print("called") end lock:hold("a", "ann", 600):release()`)
		b.expectOutput("")
	})
}
