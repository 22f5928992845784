package shell

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// These programs leave a small table in t, whose text would not fit in any memory.
var hugeTables = map[string]string{
	"doubled":       `t = {} for i = 1, 60 do t = {t, t} end`,
	"doubled named": `t = {} for i = 1, 60 do t = {a = t, [9999] = t} end`,
	"one string":    `t = {{}} local s = ("x"):rep(1e5) for i = 1, 2e4 do t[1][i] = s end t = {t}`,
}

func TestHugeTablesAreRefused(t *testing.T) {
	effort.Long(t)
	for name, setup := range hugeTables {
		s, out := newTestSession(t, shelltest.New())
		run := func(code string) error { return s.Input(t.Context(), "stdin", 1, code) }
		expect := func(what string, err error, want string) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %s: got %.200v, want %q", name, what, err, want)
			}
		}
		if err := run(setup); err != nil {
			t.Fatal(err)
		}
		for code, want := range map[string]string{
			`kv:set("k", t)`: "bad_argument: request too large",
			`counter:get(t)`: "bad_argument: request too large",
			`local h = kv.async:set("k", t) error("late " .. select(2, pcall(await, h)).code)`: "late bad_argument",
			`watch({object = counter, query = "get", args = {t}}, print)`:                      "request too large",
			`t`:                         "the code ran, but its result can't be printed: table too large",
			`print(t)`:                  "table too large",
			`print({[t] = 1})`:          "table too large",
			`json.encode(t)`:            "table too large",
			`error(t)`:                  "...",
			`error(debug.traceback(t))`: "...\nstack traceback",
		} {
			expect(code, run(code), want)
		}
		expect(".table", s.Table(t.Context(), "stdin", 1, "t"), "table too large")
		expect(".watch", s.PrintEvery(t.Context(), timerMin, "t"), "table too large")
		values := evaluate(t, "(function() "+setup+" return t end)()")
		expect("a chunk", s.Exec(t.Context(), Chunk{"return ...", values}), "request too large")
		terminal := luatext.Pretty{Width: func() int { return 80 }}
		_, err := terminal.AllLines(t.Context(), values)
		expect(".all", err, "table too large")
		s.JSON.Store(true)
		expect("JSON", run("t"), "table too large")
		if got := out.Take(); got != "" {
			t.Errorf("%s: got the output %.200q, want none", name, got)
		}
	}
}

// Sharing and cycles alone are no reason to refuse a table.
func TestSharedTablesAreConverted(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	for code, want := range map[string]string{
		`local t = {("x"):rep(100)} for i = 1, 10 do t = {t, t} end kv:set("k", t) print(#json.encode(kv.data.k))`: "109565\n",
		`local t = {} for i = 1, 9000 do t[i] = {parent = t} end print(t)`:                                         "{parent = {...}}}\n",
		`local t = {} t[t] = 1 print(t)`: "{[{...}] = 1}\n",
	} {
		if err := s.Run(t.Context(), "main.lua", code, nil); err != nil {
			t.Errorf("%s: %v", code, err)
		}
		if got := out.Take(); !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %.200q, want it to end in %q", code, got, want)
		}
	}
}

// A table below the limits can take long too, so its conversion ends with the task.
func TestConversionsAreInterrupted(t *testing.T) {
	values := evaluate(t, `(function() local t = {"text"} for i = 1, 16 do t = {t, t} end return t end)()`)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	terminal := luatext.Pretty{Width: func() int { return 80 }}
	got := map[string]error{}
	_, got["arguments"] = luatext.EncodeArgs(ctx, values)
	_, got["JSON"] = luatext.ResultsJSON(ctx, values)
	_, got["text"] = luatext.FormatEach(ctx, values)
	_, got[".all"] = terminal.AllLines(ctx, values)
	for what, err := range got {
		if !errors.Is(err, clierr.ErrInterrupted) {
			t.Errorf("%s: got %v, want an interrupt", what, err)
		}
	}
}
