package syncsh_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/persist"
)

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

// The Go client refuses the requests that would do something other than what they say.
func TestClientRefusesMistakes(t *testing.T) {
	effort.Long(t)
	first := startNode(t, syncsh.Config{Name: "a", Addr: "127.0.0.1:0", Expect: 1})
	c, ctx := clientOf(t, first), t.Context()

	_, err := c.ExecLua(ctx, "return ...", []any{1, nil, 3})
	wantRefusal(t, err, "can't hold nil")
	_, err = c.Live(ctx, client.LiveOptions{Object: "kv", Method: "get", Args: []any{[]any{nil}}})
	wantRefusal(t, err, "can't hold nil")
	wantRefusal(t, c.Consume(ctx, "queue", client.ConsumeOptions{TTL: 30}, nil), "at least 1ms")
	if p, err := c.ExecLuaDryRun(ctx, `print("hello")`); err != nil || len(p.Prints) != 1 {
		t.Errorf("got the preview %+v, %v; want one line of output", p, err)
	}

	clientOf(t, startNode(t, syncsh.Config{Name: "b", Addr: "127.0.0.1:0", Join: []string{first.Addr()}}))
	members := awaitStatus(t, c, func(s *client.NodeStatus) bool { return len(s.Members) == 2 && s.Members[1].Alive }).Members
	voter, learner := members[0], members[1]
	wantRefusal(t, c.ReplaceMember(ctx, learner.ID, voter.ID), "name the member to remove first")
}

// A watch fails if it would ignore an option, and starts if the option changes nothing.
func TestWatchRefusesIgnoredOptions(t *testing.T) {
	c := clientOf(t, startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Library: []string{"lock"}}))
	for _, name := range []string{"door", "window"} {
		if _, err := c.Call(t.Context(), "lock", "try_acquire", name, "ann", 60); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		options client.WatchOptions
		refusal string
	}{
		{client.WatchOptions{Topic: "acquired", From: 1}, "From requires Resume"},
		{client.WatchOptions{Topic: "acquired", From: 1, Resume: true}, ""},
		{client.WatchOptions{Topic: "acquired", From: 1, AfterEvent: 1}, ""},
		{client.WatchOptions{Topic: "acquired", Resume: true, Signals: true, ChangesOnly: true}, ""},
		{client.WatchOptions{Topic: "acquired", Path: []any{"held"}}, "Path can't"},
		{client.WatchOptions{Topic: "acquired", UntilDropped: true}, "UntilDropped can't"},
		{client.WatchOptions{Topic: client.TopicAll, Signals: true}, "Signals requires"},
		{client.WatchOptions{Object: "lock", Signals: true}, "Signals requires"},
		{client.WatchOptions{Object: "lock", AfterEvent: 1}, "AfterEvent requires"},
		{client.WatchOptions{Object: "lock", Method: "is_acquired", Args: []any{"door"}, ChangesOnly: true}, "ChangesOnly can't"},
		{client.WatchOptions{Object: "lock", ChangesOnly: true, UntilDropped: true}, "ChangesOnly can't"},
		{client.WatchOptions{Object: "lock", ChangesOnly: true, From: 1, Resume: true}, "ChangesOnly can't"},
		{client.WatchOptions{Object: "lock", From: 1, HasValue: true, Heartbeat: time.Second}, ""},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		got := errors.New("no update")
		for _, got = range c.Watch(ctx, test.options) {
			break
		}
		cancel()
		if test.refusal != "" {
			wantRefusal(t, got, test.refusal)
		} else if got != nil {
			t.Errorf("%+v: got the error %v, want an update", test.options, got)
		}
	}
}

func TestDialRefusesIgnoredLogin(t *testing.T) {
	n := startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1})
	for _, test := range []struct {
		config  client.Config
		refusal string
	}{
		{client.Config{KeyFile: "cluster.key", User: "anna"}, "either the key or the login"},
		{client.Config{KeyFile: "cluster.key", Secret: "s"}, "either the key or the login"},
		{client.Config{Secret: "s"}, "Secret requires User"},
	} {
		test.config.Addrs = []string{n.Addr()}
		_, err := client.Dial(t.Context(), test.config)
		wantRefusal(t, err, test.refusal)
		if code := client.CodeOf(err); code != client.CodeBadArgument {
			t.Errorf("%s: got the code %v, want %v", test.refusal, code, client.CodeBadArgument)
		}
	}
}

func TestClientWarnings(t *testing.T) {
	const brokenQueue = `local Q = object "jobs"
function Q.replicated:reserve(seconds) return {id = 1, receipt = 1, tries = 1, value = 1} end`
	n := startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Library: []string{"counter"}, Scripts: luaFiles("jobs.lua", brokenQueue)})
	clientOf(t, n)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var got []string
	c, err := client.Dial(ctx, client.Config{Addrs: []string{n.Addr()}, Timeout: time.Minute, OnWarning: func(text string) { got = append(got, text) }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Consume(ctx, "jobs", client.ConsumeOptions{}, func(context.Context, client.Job) error {
		stop()
		return client.RetryAfter(48*time.Hour, errors.New("later"))
	})
	want := []string{"limited to 24h", "jobs:fail failed"}
	if len(got) != len(want) {
		t.Fatalf("got the warnings %q, want %q", got, want)
	}
	for i := range want {
		if !strings.Contains(got[i], want[i]) {
			t.Errorf("got the warning %q, want %q", got[i], want[i])
		}
	}
}

// An embedded node logs the fields and files that it does not use.
func TestIgnoredConfigIsLogged(t *testing.T) {
	dir := t.TempDir()
	for name, source := range map[string]string{"a.lua": `object "a"`, "B.LUA": `object "b"`, "c.lua": "---@metadata x\nobject 'c'"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"below 200MB", "Config.FlushInterval", "Config.Insecure", "B.LUA", "c.lua"}
	if os.Symlink(t.TempDir(), filepath.Join(dir, "linked")) == nil {
		want = append(want, "linked")
	}
	var log bytes.Buffer // a handler serialises its writes, and the node has stopped when this is read
	n := startNode(t, syncsh.Config{
		Dir: t.TempDir(), History: persist.History{Bytes: 1 << 20}, FlushInterval: time.Second, Insecure: true, Scripts: os.DirFS(dir),
		Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	n.Shutdown(t.Context())
	for _, text := range want {
		if !strings.Contains(log.String(), text) {
			t.Errorf("no warning names %s:\n%s", text, &log)
		}
	}
}
