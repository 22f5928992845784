package luafsm

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// step is one call or query in a scenario, with its expected result.
type step struct {
	advance int64 // milliseconds that pass before the step
	query   bool
	method  string
	args    []any
	want    string
}

func (r *rig) runSteps(object string, steps []step) {
	r.t.Helper()
	for i, s := range steps {
		r.clock += s.advance
		var got string
		if s.query {
			got = show(r.query(command.AppendQuery(nil, object, s.method, args(s.args...))))
		} else {
			got = show(r.call(object, s.method, s.args...))
		}
		if got != s.want {
			r.t.Errorf("step %d: %s%v: got %s, want %s", i, s.method, s.args, got, s.want)
		}
	}
}

// exampleObjects returns the scripts in examples/ that define objects, by directory. The other files there
// are client scripts, which run as part of the tests of the examples' documentation.
func exampleObjects(t *testing.T) map[string][]command.Script {
	files, err := filepath.Glob("../examples/*/*.lua")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string][]command.Script{}
	for _, f := range files {
		source, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(source), " = object") {
			dir := filepath.Base(filepath.Dir(f))
			out[dir] = append(out[dir], command.Script{Name: filepath.Base(f), Source: string(source)})
		}
	}
	if len(out) == 0 {
		t.Fatal("no object is defined in examples/")
	}
	return out
}

func TestLibraryScriptsAreClean(t *testing.T) {
	effort.Long(t)
	expectClean(t, scripts.All())
}

// Each example has a cluster of its own, so two of them may use the same name.
func TestExampleScriptsAreClean(t *testing.T) {
	effort.Long(t)
	for dir, own := range exampleObjects(t) {
		t.Run(dir, func(t *testing.T) {
			expectClean(t, scripts.WithCron(append(mentionedBuiltIns(own), own...)))
		})
	}
}

// mentionedBuiltIns returns the built-in objects that the given scripts call, or name in quotes.
func mentionedBuiltIns(given []command.Script) []command.Script {
	return slices.DeleteFunc(scripts.All(), func(builtIn command.Script) bool {
		mention := regexp.MustCompile(`\b` + strings.TrimSuffix(builtIn.Name, ".lua") + `[:"]`)
		return !slices.ContainsFunc(given, func(s command.Script) bool { return mention.MatchString(s.Source) })
	})
}

// expectClean checks that scripts have no findings, deploy together, and survive a snapshot.
func expectClean(t *testing.T, all []command.Script) {
	for _, f := range Lint(all, nil) {
		t.Error(f)
	}
	r := newRig(t)
	if res := r.apply(command.AppendDeploy(nil, 0, 0, all))[0]; res.Code != command.CodeOK {
		t.Fatal(show(res))
	}
	restored(t, r.m)
}

func TestKV(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("kv.lua", script(t, "kv.lua"))
	r.runSteps("kv", []step{
		{0, false, "set", []any{"a", 1}, "nil"},
		{0, false, "set", []any{"a", 2}, "1"},
		{0, false, "set", []any{"b", "x"}, "nil"},
		{0, true, "len", nil, "2"},
		{0, true, "get", []any{"a"}, "2"},
		{0, true, "get", []any{"zz", "none"}, "none"},
		{0, true, "keys", nil, "{a,b}"},
		{0, true, "keys", []any{1}, "{a}"},
		{0, true, "keys", []any{1, "a"}, "{b}"},
		{0, false, "swap", []any{"a", 1, 9}, "false 2"},
		{0, false, "swap", []any{"a", 2, 9}, "true 9"},
		{0, false, "pop", []any{"a"}, "9"},
		{0, false, "pop", []any{"a"}, "nil"},
		{0, true, "len", nil, "1"},
		{0, false, "set", []any{nil, 1}, "bad_argument: kv:set: key: expected string|number|boolean, got nil"},
	})
	if got := show(r.query(command.AppendGet(nil, "kv", args("data")))); got != "{b=x}" {
		t.Error(got)
	}
}

func TestLock(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("lock.lua", script(t, "lock.lua"))
	r.runSteps("lock", []step{
		{0, false, "try_acquire", []any{"l", "ann", 10}, "2"},
		{0, false, "try_acquire", []any{"l", "bob", 10}, "nil ann"},
		{5000, false, "try_acquire", []any{"l", "ann", 10}, "2"},
		{9000, false, "prolong", []any{"l", "ann", 10}, "2"},
		{0, true, "is_acquired", []any{"l"}, "ann 10 2"},
		{0, false, "release", []any{"l", "bob"}, "false"},
		{10000, true, "is_acquired", []any{"l"}, "ann 10 2"}, // a query does not advance the log clock, so the lock is still held
		{0, false, "prolong", []any{"l", "ann", 10}, "nil"},
		{0, true, "is_acquired", []any{"l"}, "nil"},
		{0, false, "try_acquire", []any{"l", "bob", 1}, "8"},
		{0, false, "release", []any{"l", "bob"}, "true"},
		{0, false, "release", []any{"l", "bob"}, "false"},
		{0, false, "try_acquire", []any{1, "bob", 1}, "bad_argument: lock:try_acquire: name: expected string, got number"},
		{0, false, "try_acquire", []any{"l", "bob", -1}, "script: lock:try_acquire(name, owner, ttl): ttl must be a number of seconds, above 0 and at most 86400"},
	})
}
