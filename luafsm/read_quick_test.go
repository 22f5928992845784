package luafsm

import (
	"bytes"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Querier.Try runs a query only if the query is cheap. It must either return the same result as
// Querier.Query, or give up and return nil. If it gives up, it must not have printed anything or
// reported a failure.
func TestTryAnswersOnlyShortQueries(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object "t"
function T:init()
  self.n, self.text, self.rows = 1, ("x"):rep(1e6), {}
  for i = 1, 5000 do self.rows[i] = i end
end
function T.query:get(field) return self[field] end
function T.query:fail() error("no") end
function T.query:count(n) for _ = 1, n do end return n end
function T.query:caught() return pcall(self.count, self, 1e4) end
function T.query:build() return #("x"):rep(300000) end
function T.query:say() return print("hello") end
function T.query:say_caught() return pcall(print, "hello") end`)
	v := r.m.Publish()
	defer v.Release()
	method := func(name string, values ...any) []byte { return command.AppendQuery(nil, "t", name, args(values...)) }
	var reports int
	q := &Querier{Print: func(string, string) { reports++ }, Failed: func(Failure) { reports++ }}
	for _, c := range []struct {
		name     string
		query    []byte
		answered bool
		reports  int
	}{
		{"a number", method("get", "n"), true, 0},
		{"a script error", method("fail"), true, 1},
		{"a missing method", method("missing"), true, 0},
		{"a short loop", method("count", 1000), true, 0},
		{"a field", command.AppendGet(nil, "t", args("n")), true, 0},
		{"a long loop", method("count", 3000), false, 0},
		{"a long loop in pcall", method("caught"), false, 0},
		{"much memory", method("build"), false, 0},
		{"a long string", method("get", "text"), false, 0},
		{"a large table", method("get", "rows"), false, 0},
		{"a large field", command.AppendGet(nil, "t", args("rows")), false, 0},
		{"print", method("say"), false, 0},
		{"print in pcall", method("say_caught"), false, 0},
		{"another kind of query", command.AppendSettings(nil), false, 0},
	} {
		reports = 0
		got, _ := q.Try(v, c.query, nil, 2000)
		if (got != nil) != c.answered || reports != c.reports {
			t.Errorf("%s: answered %v with %d reports, want %v with %d", c.name, got != nil, reports, c.answered, c.reports)
		}
		if got == nil {
			got = q.Query(v, c.query, nil)
		}
		if want := NewQuerier().Query(v, c.query, nil); !bytes.Equal(got, want) {
			t.Errorf("%s: got %.100q, want %.100q", c.name, got, want)
		}
	}
}
