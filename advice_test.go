package syncsh_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A warningLog is a log handler that collects the messages of warnings.
type warningLog chan string

func (warningLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (l warningLog) WithAttrs([]slog.Attr) slog.Handler             { return l }
func (l warningLog) WithGroup(string) slog.Handler                  { return l }

func (l warningLog) Handle(_ context.Context, r slog.Record) error {
	select {
	case l <- r.Message:
	default:
	}
	return nil
}

// expect checks that the next warnings contain the given texts.
func (l warningLog) expect(t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		select {
		case got := <-l:
			if !strings.Contains(got, text) {
				t.Errorf("got the warning %q, want one with %q", got, text)
			}
		case <-time.After(wiretest.Patience):
			t.Errorf("got no warning with %q", text)
		}
	}
}

// The Go client gives the command line's warnings, and none for correct calls.
func TestClientAdvice(t *testing.T) {
	const user = "local U = object 'user'\nfunction U.query:get(...) return counter:get() end"
	n := startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Library: []string{"counter", "kv", "lock"}, Scripts: luaFiles("user.lua", user)})
	clientOf(t, n)
	ctx, log := t.Context(), make(warningLog, 100)
	c, err := client.Dial(ctx, client.Config{Addrs: []string{n.Addr()}, Timeout: time.Minute, OnWarning: func(text string) { log <- text }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	must(c.Call(ctx, "counter", "inc", 1, nil))
	must(c.Query(ctx, "user", "get", 1, 2, 3))
	must(c.Call(ctx, "kv", "set", "delay", time.Second))
	must(c.Call(ctx, "lock", "try_acquire", "a", "me", 30))
	must(c.ExecLua(ctx, "counter:inc(...)", 5))
	must(c.Get(ctx, "kv", "data", "missing"))

	for range 2 { // each is reported once
		must(c.Call(ctx, "counter", "inc", 1, 2))
	}
	log.expect(t, "counter:inc: argument #2 has no parameter")
	must(nil, c.Create(ctx, "hits", "counter"))
	must(c.Reading(client.Stale).Query(ctx, "counter", "get", "today"))
	log.expect(t, "counter:get: argument #1 has no parameter")
	must(c.As("ann").Live(ctx, client.LiveOptions{Object: "hits", Method: "get", Args: []any{1}}))
	log.expect(t, "hits:get: argument #1 has no parameter")
	must(c.Call(ctx, "lock", "try_acquire", "b", "me", time.Millisecond/100))
	log.expect(t, "ttl is a time.Duration")
	must(c.Call(ctx, "lock", "try_acquire", "c", "me", time.Duration(60).Seconds())) // as a generated method sends it
	log.expect(t, "ttl is less than")

	must(c.Mirror(ctx, client.MirrorOptions{Object: "counter", Path: []any{"value"}}))
	must(c.Mirror(ctx, client.MirrorOptions{Object: "counter", Path: []any{"inc"}}))
	log.expect(t, "counter.inc is a method")
	c.Watch(ctx, client.WatchOptions{Object: "counter", Path: []any{"get"}})
	log.expect(t, "counter.get is a method")

	// A parameter that a deploy has added is known at once.
	_, _, err = c.Deploy(ctx, []client.Script{{Name: "user.lua", Source: user + "\nfunction U.query:two(a, b) end"}})
	must(nil, err)
	must(c.Query(ctx, "user", "two", 1, 2))
	must(c.Query(ctx, "user", "two", 1, 2, 3))
	log.expect(t, "user:two: argument #3")

	must(c.ExecLua(ctx, "counter:inc(1, 2) --dry-run", 5))
	log.expect(t, "ignores args", "argument #2", "only a Lua comment")
	must(c.ExecLuaDryRun(ctx, "counter:get(1) --dry-run"))
	log.expect(t, "argument #1")
	must(nil, c.Create(ctx, "visits", "counter")) // the client's catalog predates this instance
	must(c.ExecLua(ctx, "visits:inc(1, 2)"))
	log.expect(t, "visits:inc: argument #2")
	must(nil, c.Drop(ctx, "visits"))
	must(c.AddUser(ctx, "ann", "call:countr"))
	log.expect(t, "call:countr allows nothing", "without a cluster key")
	must(nil, c.SetPermissions(ctx, "ann", "call:kv.sett"))
	log.expect(t, "call:kv.sett allows nothing")
	must(nil, c.Drop(ctx, "hits"))
	must(nil, c.Drop(ctx, "counter"))
	log.expect(t, "user.lua:2")

	must(c.Get(ctx, "kv", []any{"data", "delay"}))
	log.expect(t, "key 1 of the path")
	must(nil, c.Hold(ctx, "lock", "c", client.HoldOptions{Wait: 5000, Owner: "me"}, func(context.Context, int64) error { return nil }))
	log.expect(t, "HoldOptions.Wait is 5µs")
	stopped, stop := context.WithCancel(ctx)
	stop()
	if err := c.Consume(stopped, "queue", client.ConsumeOptions{Delay: 30}, nil); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	log.expect(t, "ConsumeOptions.Delay is 30ns")
	if c.Close(); len(log) > 0 {
		t.Errorf("got the warning %q", <-log)
	}
}

// Calls are checked while an object is migrating, against the parameters of its new version.
func TestClientAdviceDuringMigration(t *testing.T) {
	const rows = `local R = object "rows" function R.query:count(a, b) return 0 end`
	const halting = `local R = object("rows", {version = 2, stepwise = true})
		function R:migrate(from, cursor) assert(not cursor) return 1 end
		function R.query:count(a) return 0 end`
	n := startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Library: []string{"counter"}, Scripts: luaFiles("rows.lua", rows)})
	ctx, log := t.Context(), make(warningLog, 100)
	if _, _, err := clientOf(t, n).Deploy(ctx, []client.Script{{Name: "rows.lua", Source: halting}}); err != nil {
		t.Fatal(err)
	}
	c, err := client.Dial(ctx, client.Config{Addrs: []string{n.Addr()}, Timeout: time.Minute, OnWarning: func(text string) { log <- text }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Call(ctx, "counter", "inc", 1, 2); err != nil {
		t.Fatal(err)
	}
	log.expect(t, "counter:inc: argument #2")
	c.Watch(ctx, client.WatchOptions{Object: "rows", Method: "count", Args: []any{1, 2}})
	log.expect(t, "rows:count: argument #2")
}

// Without a Logger, a node's errors and alarms still reach the program's log.
func TestAlarmsReachTheDefaultLog(t *testing.T) {
	log := make(warningLog, 100)
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(log))
	startNode(t, syncsh.Config{Scripts: luaFiles("a.lua", `local A = object "a" function A:init() error("no") end`)})
	log.expect(t, "alarm")
}

// Without SkipChecks, both operations get a warning before they return; see TestClientAdvice.
func TestSkipChecks(t *testing.T) {
	const user = "local U = object 'user'\nfunction U.query:get() return counter:get() end"
	n := startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Library: []string{"counter"}, Scripts: luaFiles("user.lua", user)})
	clientOf(t, n)
	c, err := client.Dial(t.Context(), client.Config{
		Addrs: []string{n.Addr()}, Timeout: time.Minute, SkipChecks: true,
		OnWarning: func(text string) { t.Errorf("got the warning %q", text) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Call(t.Context(), "counter", "inc", 1, "surplus"); err != nil {
		t.Fatal(err)
	}
	if err := c.Drop(t.Context(), "counter"); err != nil {
		t.Fatal(err)
	}
}
