package main

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

const brokenCounter = `local C = object "counter"
function C:init() self.value = 0 end
function C.replicated:inc() self.value = self.value - 1 return self.value end
`

// specWithOneTest returns the source of a spec (a Lua test file) that has a single test with the
// given body. The body starts on line 2.
func specWithOneTest(body string) string { return "test('a', function(t)\n" + body + "\nend)\n" }

type sources = map[string]string

// specCases lists test cases for "syncsh test". Each has a spec (a Lua test file) that is either
// faulty and must fail, or correct and must pass. The text output must contain wantText. The output
// with --json must contain wantJSON, or wantText if wantJSON is empty.
var specCases = []struct {
	name               string
	body               string // body of the only test in the generated spec file, a_spec.lua
	files              sources
	args               string
	wantCode           int
	wantText, wantJSON string
}{
	{name: "a wrong result", body: `t:equal(counter:inc(), 2)`, wantCode: 1, wantText: "got 1, want 2"},

	{name: "the project's broken namesake of a built-in object", wantCode: 1, wantText: "got -1, want 1",
		files: sources{"mine.lua": brokenCounter, "spec/deep/b_spec.lua": specWithOneTest(`t:equal(counter:inc(), 1)`)}},
	{name: "a namesake that doesn't parse", body: `counter:inc()`, files: sources{"counter.lua": "local C = = 1"}, wantCode: 1, wantText: "counter.lua:1:"},
	{name: "a namesake that only a script uses", body: `t:equal(a:m(), 1)`, wantCode: 1, wantText: "got -1, want 1",
		files: sources{"counter.lua": brokenCounter, "a.lua": `local A = object "a" function A.replicated:m() return counter:inc() end`}},
	{name: "two namesakes", body: `counter:inc()`, files: sources{"x.lua": brokenCounter, "y.lua": brokenCounter}, wantCode: 2, wantText: "both x.lua and y.lua define counter"},
	{name: "an old copy beside the spec", wantText: "spec/b.lua was tested instead of b.lua, which also defines b",
		files: sources{"b.lua": `object "b"`, "spec/b.lua": `object "b"`, "spec/b_spec.lua": specWithOneTest("")}},
	{name: "an old copy with another name", wantText: "tests/old.lua was tested instead of mine.lua, which also defines counter", args: "tests",
		files: sources{"mine.lua": brokenCounter, "tests/old.lua": brokenCounter, "tests/b_spec.lua": specWithOneTest("counter:inc()")}},
	{name: "a script that defines only instances", body: `t:equal(hits:inc(), 1)`, wantCode: 1, wantText: "got -1, want 1",
		files: sources{"mine.lua": brokenCounter, "instances.lua": `object("hits", "counter")`, "client.lua": `object("hits", "counter") print(hits:inc())`}},
	{name: "a namesake that only a helper uses", body: `t:equal(require("spec.outer")(), 1)`, wantCode: 1, wantText: "got -1, want 1",
		files: sources{"mine.lua": brokenCounter, "spec/outer.lua": `return dofile "inner.lua"`, "inner.lua": `return function() return counter:inc() end`}},
	{name: "two namesakes that a helper need not use", body: `t:truthy(require("h"))`, wantText: "passed",
		files: sources{"x.lua": brokenCounter, "y.lua": brokenCounter, "h.lua": `return {inc = function() counter:inc() end}`}},
	{name: "a broken script that a helper need not use", body: `t:truthy(require("h"))`, wantText: "use are not deployed: b.lua:1:",
		files: sources{"b.lua": `object "b" = =`, "h.lua": `return {get = function() b:get() end}`}},
	{name: "a namesake out of reach", body: `counter:inc()`, files: sources{"src/counter.lua": brokenCounter}, wantText: "(with built-in counter)", wantJSON: `"built_in":["counter"]`},
	{name: "a local variable named like a broken script", body: `local counter = 1 t:equal(counter, 1)`, files: sources{"counter.lua": "= 1"}, wantText: "passed"},
	{name: "a failure of such a namesake", body: `t:equal(counter:get(), 7)`, files: sources{"src/counter.lua": brokenCounter}, wantCode: 1, wantText: "the built-in one was used", wantJSON: `"built_in":["counter"]`},
	{name: "a built-in prototype", body: `t:equal(outbox:peek(), nil)`, files: sources{"a.lua": `object "a" object("outbox", "queue")`}, wantText: "queue"},
	{name: "a given built-in prototype", body: `t:equal(outbox:peek(), nil)`, files: sources{"a.lua": `object("outbox", "queue")`}, args: "a.lua queue", wantText: "passed"},

	{name: "a spec with another name", files: sources{"spec/test_limits.lua": specWithOneTest(`t:fail("found")`)}, wantCode: 1, wantText: "found"},
	{name: "such a spec that doesn't parse", files: sources{"limits.lua": specWithOneTest(`= 1`)}, wantCode: 1, wantText: "limits.lua:2:"},
	{name: "a script's second spec", files: sources{"a.lua": `object "a"`, "spec/a_test.lua": specWithOneTest(`t:fail("found")`)}, args: "a.lua", wantCode: 1, wantText: "found"},
	{name: "a directory named like a pattern", files: sources{"[a]/b_spec.lua": specWithOneTest(`t:fail("found")`)}, args: "[a]", wantCode: 1, wantText: "found"},
	{name: "a spec in another directory", files: sources{"tests/b_spec.lua": specWithOneTest(`t:fail()`)}, wantText: "tests/b_spec.lua: not run", wantJSON: `"not_run":["tests/b_spec.lua"]`},
	{name: "files that only look like specs", wantText: "1 test passed", wantJSON: `"counts":{"passed":1,"failed":0,"skipped":0}}`,
		files: sources{"tool.lua": "function test() error('ran') end\ntest()", "spec/shared.lua": `return function(name) test(name, print) end`}},
	{name: "a spec for another test framework", files: sources{"spec/busted.lua": `describe("a", function() end)`},
		wantText: "spec/busted.lua: not run", wantJSON: `"unrecognized":["spec/busted.lua"]`},
	{name: "files that support the specs", body: `if false then require("spec.setup") end`, wantText: "1 test passed", wantJSON: `"skipped":0}}`,
		files: sources{"spec/setup.lua": `limit = 1`, "spec/fake.lua": `object "fake"`, "spec/hits.lua": `object("hits", "counter")`, "spec/rows_test.csv": "id"}},
	{name: "a nested test", body: `test("b", function(t) t:fail() end)`, wantCode: 1, wantText: "defined inside another test"},

	{name: "an assertion in a task that is not awaited", body: `t:client():start(function() t:equal(counter:inc(), 9) end)`, wantCode: 1, wantText: "got 1, want 9"},
	{name: "a task that still sleeps", body: `t:client():start(function() sleep(5) t:fail() end)`, wantText: "a_spec.lua:2: this task had not finished"},
	{name: "a task that never ends", body: `t:client():start(function() while true do counter:inc() end end)`, wantText: "a_spec.lua:2: this task had not finished"},
	{name: "a task that the cluster can't serve", wantText: "this task had not finished",
		body: `counter:inc() for _, n in ipairs(t:nodes()) do t:kill(n) end t:client():start(function() counter:inc() end)`},
	{name: "a timer that never fires", body: `after(5, function() t:fail() end)`, wantText: "a_spec.lua:2: this timer or callback had not finished"},
	{name: "an assertion in a late callback", body: `counter.async:inc(1, function(n) t:equal(n, 9) end)`, wantCode: 1, wantText: "got 1, want 9"},
	{name: "an error that nobody awaits", body: `counter.async:inc("five") t:sleep(30)`, wantCode: 1, wantText: "1 asynchronous call failed"},
	{name: "such an error after the test's end", body: `counter.async:inc("five")`, wantCode: 1, wantText: "1 asynchronous call failed"},
	{name: "an error that is awaited later", body: `local c = counter.async:inc("five") t:sleep(30) t:fails("bad_argument", await, c)`, wantText: "passed"},
	{name: "a timer's error", body: `if t.seed == 1 then a:set() end t:sleep(30)`, args: "-v", wantText: "timer a:ring failed",
		files: sources{"a.lua": `local A = object "a" function A.replicated:set() after(1, "ring") end function A.replicated:ring() error("x") end`}},

	{name: "an assertion in t:fails", body: `t:fails(function() t:equal(counter:inc(), 0) end)`, wantCode: 1, wantText: "got 1, want 0"},
	{name: "an assertion that has the expected text", body: `t:fails("full", function() t:equal(1, "full") end)`, wantCode: 1, wantText: "got 1, want"},
	{name: "a misspelt assertion in t:fails", body: `t:fails(function() t:equals(1, 1) end)`, wantCode: 1, wantText: "t has no 'equals'"},
	{name: "an error that fits only by its file's name", body: `t:fails("counter", function() counter:inc() end)`,
		files: sources{"counter.lua": `local C = object "counter" function C.replicated:inc() error("no") end`}, wantCode: 1, wantText: "want counter"},
	{name: "something that must never happen", body: `t:fails("not met", function() t:eventually(function() end, 1) end)`, wantText: "passed"},
	{name: "an assertion in a worker's callback", body: `queue:put(1) queue:run(function(v) t:equal(v, 2) end) t:sleep(30)`, wantCode: 1, wantText: "got 1, want 2"},
	{name: "an assertion in pcall", body: `pcall(function() t:equal(1, 2) end)`, wantText: "got 1, want 2; this assertion failed"},
	{name: "a comparison in place of an assertion", body: `return 1 == 2`, wantText: "the test returned false"},
	{name: "a misspelt permission", body: `local a = t:user("a", "call:countr") t:fails("denied", a.run, a, function() counter:inc() end)`,
		wantText: "a_spec.lua:2: t:user: call:countr allows nothing"},
	{name: "only the permission to act", body: `local a = t:user("a", "as:*") t:fails("denied", a.run, a, function() counter:inc() end)`,
		wantText: "t:user: as: allows nothing by itself"},
	{name: "a long sleep with a killed node", body: `t:kill("n1") t:sleep(86400)`, args: "--limit 1m", wantCode: 1, wantText: "skipped while n1 is killed"},
	{name: "a long poll", body: `t:eventually(function() end, 86400)`, args: "--limit 1m", wantCode: 1, wantText: "skipped while a client polls"},
	{name: "a long sleep with a frequent timer", body: `a:ring() t:sleep(86400)`, args: "--limit 1m", wantCode: 1, wantText: "skipped while an object's timer",
		files: sources{"a.lua": `local A = object "a" function A.replicated:ring() after(30, "ring") end`}},

	{name: "a refusal that is ignored on purpose", body: `counter.async:inc("five") -- syncsh: ignore unawaited-call`, args: "--strict", wantText: "passed"},
	{name: "a refusal that a flag accepts", body: `counter.async:inc("five")`, args: "--strict --ignore unawaited-call", wantText: "passed"},
	{name: "a refusal on another line", body: "counter.async:inc({}) -- syncsh: ignore unawaited-call\ncounter.async:inc({})", wantCode: 1,
		wantText: "[unawaited-call]", wantJSON: `"diagnostics":[{"code":"unawaited-call","level":"risk","file":"a_spec.lua","line":3`},
	{name: "the code of an assertion in t:fails", body: `t:fails(function() t:equal(1, 0) end)`, wantCode: 1, wantText: "want 0 [hidden-assertion]"},
	{name: "an assertion that is meant to fail", body: "t:fails(function()\nt:equal(1, 0) -- syncsh: ignore hidden-assertion\nend)", args: "--strict", wantText: "passed"},
	{name: "a t:fails that expects one", body: "t:fails('want 0', function() -- syncsh: ignore hidden-assertion\nt:equal(1, 0) end)", args: "--strict", wantText: "passed"},
	{name: "a t:fails that expects another", body: `t:fails("want 2", function() t:equal(1, 0) end)`, args: "--ignore hidden-assertion", wantCode: 1, wantText: "got 1, want 0"},
	{name: "an assertion that fails a job", body: `queue:put(1) queue:run(function(v) t:equal(v, 2) end) t:sleep(30)`, args: "--ignore hidden-assertion", wantText: "passed"},
	{name: "an ordinary failure despite every ignore", body: `t:equal(1, 0) -- syncsh: ignore`, wantCode: 1, wantText: "got 1, want 0"},
	{name: "a warning under --strict", body: `after(5, function() end)`, args: "--strict", wantCode: 1, wantText: "--strict allows no warnings"},
	{name: "an ignored warning under --strict", body: `after(5, function() end)`, args: "--strict --ignore unfinished-task", wantText: "passed"},
	{name: "a spec left out under --strict", files: sources{"tests/b_spec.lua": specWithOneTest("")}, args: "--strict", wantCode: 1, wantText: "spec-not-run"},
	{name: "an unknown code", args: "--ignore no-such", wantText: "unknown-code"},
	{name: "a script's warning", body: `a:m()`, files: sources{"a.lua": "local A = object('a', {strict = false})\n---@private\nfunction A.replicated:m() end"}, wantText: "@private has no effect"},

	{name: "assertions that never run", body: `for _, v in ipairs({a = 1}) do t:equal(v, 2) end`, wantText: "a_spec.lua:1: none of the test's assertions ran"},
	{name: "assertions that run with one seed", body: `for _ = 1, t.seed do t:equal(1, 1) end`, args: "--strict", wantText: "passed", wantJSON: `"assertions":1`},
	{name: "a watched query that fails", body: `watch("a:q()", print) t:sleep(10)`, wantText: "a_spec.lua:2: watch of a:q(): script:",
		files: sources{"a.lua": `local A = object "a" function A.query:q() error("x") end`}},
	{name: "a correct spec", args: "--strict", wantText: "passed", body: `for i = 1, 3 do t:truthy(counter:inc(), i) end
		t:equal(counter.legacy, nil)
		t:fails(function() counter:inc({}) end)`},

	{name: "a skipped test", body: `t:skip("later")`, wantText: "0 tests passed, 1 skipped", wantJSON: `"counts":{"passed":0,"failed":0,"skipped":1}`},
	{name: "a skipped seed", body: `if t.seed == 0 then t:skip() end`, wantText: "a: 1 of 2 seeds skipped", wantJSON: `"skipped_seeds":1`},
	{name: "a failure after a skipped seed", body: `if t.seed == 0 then t:skip() end t:equal(1, 2)`, wantCode: 1, wantText: "(seed 1): got 1, want 2", wantJSON: `"passed":false,"seeds":0,"skipped_seeds":1,"seed":1`},
	{name: "a failure after a caught skip", body: `pcall(t.skip, t) t:equal(1, 2)`, wantCode: 1, wantText: "got 1, want 2"},
}

func TestSpecVerdicts(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	for _, c := range effort.Sample(specCases, 4, 1) {
		dir := t.TempDir()
		write := func(name, source string) {
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("a_spec.lua", specWithOneTest(c.body))
		for name, source := range c.files {
			write(name, source)
		}
		for _, asJSON := range []bool{false, true} {
			cmd, want := exec.Command("syncsh", append([]string{"test", "--seeds", "1"}, strings.Fields(c.args)...)...), c.wantText
			cmd.Dir = dir
			if asJSON {
				cmd.Args = append(cmd.Args, "--json")
				want = cmp.Or(c.wantJSON, want)
			}
			out, _ := cmd.CombinedOutput()
			if code := cmd.ProcessState.ExitCode(); code != c.wantCode || !strings.Contains(string(out), want) {
				t.Errorf("%s: %v exits with %d, want %d and %q:\n%s", c.name, cmd.Args, code, c.wantCode, want, out)
			}
			var report struct{ Passed bool }
			if asJSON && json.Unmarshal(out, &report) == nil && report.Passed != (c.wantCode == 0) {
				t.Errorf("%s: the JSON contradicts the exit code: %s", c.name, out)
			}
		}
	}
}
