package spec

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

const library = "../../../scripts/spec"

// defaultConfig returns the default configuration of "syncsh test", with the given number of seeds.
func defaultConfig(seeds uint64) *Config {
	return &Config{Seeds: seeds, Faults: true, Nodes: NodesDefault, Limit: LimitDefault}
}

func load(t *testing.T, paths ...string) []*File {
	t.Helper()
	files, err := Load(paths)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// run runs the given spec files, which hold tests written in Lua. It returns the report and the
// text that was printed.
func (c *Config) run(t *testing.T, files []*File) (*Report, string) {
	t.Helper()
	var b bytes.Buffer
	c.Out = &b
	r, err := c.Run(t.Context(), files, c.Lines)
	if err != nil {
		t.Fatal(err)
	}
	c.Summary(r)
	return r, b.String()
}

// TestLibrary tests the library of built-in objects. It runs each object's spec (its Lua test file)
// with the tier's seeds, or with FIRST_SEED alone.
func TestLibrary(t *testing.T) {
	effort.Long(t)
	seeds := uint64(effort.Seeds(1, 1, 4))
	files := load(t, library)
	for _, s := range scripts.All() {
		name := strings.TrimSuffix(s.Name, ".lua") + lint.SpecEndings[0]
		if !slices.ContainsFunc(files, func(f *File) bool { return filepath.Base(f.Path) == name }) {
			t.Errorf("%s has no spec", s.Name)
		}
	}
	c := defaultConfig(seeds)
	c.Seed = uint64(effort.FirstSeed())
	c.One = c.Seed > 0
	r, text := c.run(t, effort.Sample(files, 5, 1))
	if !r.Passed {
		t.Error(text)
	}
	if effort.Quick() || c.One {
		return // a short run has too few seeds to encounter every kind of fault
	}
	f := r.Faults
	for what, n := range map[string]int{"crash": f.Crashes, "crash of a leader": f.Leaders, "cut": f.Cuts, "pause": f.Pauses, "transfer": f.Transfers,
		"lost message": f.Lost, "late message": f.Late, "doubled message": f.Doubled, "lost answer": f.Unheard, "try again": f.Retries} {
		if n == 0 {
			t.Errorf("in %d worlds there was no %s", r.Worlds, what)
		}
	}
}

// deliberateBugs lists bugs to insert into the built-in objects. The object's spec (its
// Lua test file) must detect each of them.
var deliberateBugs = []struct{ name, script, correctCode, buggyCode string }{
	{"anybody releases a lock", "lock.lua", "if lock and lock.owner == owner then\n    emit(\"released\"", "if lock then\n    emit(\"released\""},
	{"a lock's time is forgotten", "lock.lua", grants + " = owner, self.last_token, now() + ttl", "ttl = 86400 " + grants + " = owner, self.last_token, now() + ttl"},
	{"a lock ends too early", "lock.lua", grants + " = owner, self.last_token, now() + ttl", grants + " = owner, self.last_token, now() + ttl / 100"},
	{"a lock's token stays the same", "lock.lua", grants + " = owner, self.last_token", grants + " = owner, 7"},
	{"the dead stay in line", "lock.lua", "if waiter.gone > now() then", "if true then"},
	{"two lead", "election.lua", "if office and office.leader ~= candidate then", "if false then"},
	{"a job is not handed out again", "lib.jobs_moves.lua", "\"last_receipt\")\n    job.due = now() + seconds\n    job.timer = deadlines.add(self, self.taken, seconds, ", "\"last_receipt\")\n    job.due = now() + seconds\n    job.timer = deadlines.add(self, self.taken, seconds * 1000, "},
	{"a job is acknowledged by who had it before", "lib.jobs.lua", "return false\n    end\n    withdraw(self, job, receipt)\n", "return true\n    end\n    withdraw(self, job, receipt)\n"},
	{"a run is claimed by all", "scheduler.lua", "job.claimed = job.runs\n  if not job.spec", "if not job.spec"},
}

const grants = "lock.owner, lock.token, lock.expires"

func TestSpecsFindBugs(t *testing.T) {
	effort.Rotate(t, 3)
	for _, b := range effort.Sample(deliberateBugs, 8, 1) {
		files := load(t, filepath.Join(library, strings.NewReplacer("lib.jobs.lua", "queue", "lib.jobs_moves.lua", "queue", ".lua", "").Replace(b.script)+lint.SpecEndings[0]))
		insertBug(t, files[0], b.script, b.correctCode, b.buggyCode)
		if r, _ := defaultConfig(1).run(t, files); r.Passed {
			t.Errorf("%s: the spec does not find it", b.name)
		}
	}
}

// insertBug inserts a bug into the named script, which the spec file f uses. It replaces
// correctCode, which must occur exactly once, with buggyCode.
func insertBug(t *testing.T, f *File, script, correctCode, buggyCode string) {
	t.Helper()
	i := slices.IndexFunc(f.Scripts, func(x command.Script) bool { return x.Name == script })
	source := &f.Scripts[i].Source
	if n := strings.Count(*source, correctCode); n != 1 {
		t.Fatalf("%q is in %s %d times", correctCode, script, n)
	}
	*source = strings.Replace(*source, correctCode, buggyCode, 1)
}

// TestCampaignsResume covers the built-in election object. It patches the object so that a
// candidate's calls fail for five minutes, as they would if the disks were full. The candidate must
// keep retrying, and be elected once the calls succeed again.
func TestCampaignsResume(t *testing.T) {
	effort.Long(t)
	path := filepath.Join(t.TempDir(), "campaign_spec.lua")
	const spec = `test("campaign", function(t)
  t:sleep(600 - now() % 600)
  local handle = election:campaign("cron", "a", 20)
  t:sleep(200)
  t:falsy(handle.leading)
  t:eventually(function() return handle.leading end, 300)
end)
`
	if err := os.WriteFile(path, []byte(spec), 0o600); err != nil {
		t.Fatal(err)
	}
	files := load(t, path)
	const stand = "local office = settle(self, name)\n  if office and office.leader ~= candidate then\n    return nil"
	insertBug(t, files[0], "election.lua", stand, `if now() % 600 < 300 then error("refused", 0) end `+stand)
	if r, text := defaultConfig(effort.Pick[uint64](1, 3, 3)).run(t, files); !r.Passed {
		t.Error(text)
	}
}

// In a Lua test, t:client("w1") must return the same client every time. Otherwise
// t:kill(t:client("w1")) would kill a new client and leave the intended one running.
func TestNamedClient(t *testing.T) {
	path := filepath.Join(t.TempDir(), "client_spec.lua")
	const spec = `test("clients", function(t)
  t:client("w1"):start(function() while true do sleep(1); counter:inc() end end)
  t:sleep(10)
  t:kill(t:client("w1"))
  t:truthy(t:client("w1"):dead())
  local n = counter:get()
  t:sleep(10)
  t:equal(counter:get(), n, "the worker works on")
  t:truthy(t:client() ~= t:client())
end)
`
	if err := os.WriteFile(path, []byte(spec), 0o600); err != nil {
		t.Fatal(err)
	}
	if r, text := defaultConfig(1).run(t, load(t, path)); !r.Passed {
		t.Error(text)
	}
}

// Running a Lua test twice with the same seed must give exactly the same events, and different
// seeds must give different events. The chosen tests kill clients and have concurrent tasks that
// wait for a lock.
func TestSameSeedSameRun(t *testing.T) {
	effort.Long(t)
	f := load(t, filepath.Join(library, "lock_spec.lua"))[0]
	runAndTrace := func(name string, seed uint64) string {
		var events []string
		p, err := defaultConfig(1).runTest(t.Context(), f, name, seed, func(line string) { events = append(events, line) })
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%s\n%v %v %v", strings.Join(events, "\n"), p.out.took, p.out.stats, p.out.failure)
	}
	traces, seeds := map[string]bool{}, effort.Pick(1, 2, 5)
	for _, name := range []string{"a lock is freed when its holder dies", "of many that work under the lock one does at a time"} {
		for seed := uint64(1); seed <= uint64(seeds); seed++ {
			first := runAndTrace(name, seed)
			traces[first] = true
			for range 3 {
				if again := runAndTrace(name, seed); again != first {
					t.Fatalf("%s, seed %d:\n%s\n\nand then\n%s", name, seed, first, again)
				}
			}
		}
	}
	if len(traces) != 2*seeds {
		t.Errorf("%d worlds have only %d stories", 2*seeds, len(traces))
	}
}

// TestDocs runs the examples in docs/TESTING.md, and checks that the document covers the whole test
// API. The integration tier uses the default seeds, as a reader does.
func TestDocs(t *testing.T) {
	effort.Long(t)
	b, err := os.ReadFile("../../../docs/TESTING.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```lua\n(.*?)```").FindAllStringSubmatch(string(b), -1)
	if len(blocks) < 5 {
		t.Fatalf("%d examples found", len(blocks))
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../../../examples/invoices")); err != nil {
		t.Fatal(err)
	}
	all := ""
	for i, block := range blocks {
		path := filepath.Join(dir, fmt.Sprintf("example%d_spec.lua", i+1))
		if err := os.WriteFile(path, []byte(block[1]), 0o600); err != nil {
			t.Fatal(err)
		}
		all += block[1]
		if r, text := defaultConfig(effort.Pick[uint64](1, SeedsDefault, SeedsDefault)).run(t, load(t, path)); !r.Passed {
			t.Errorf("%s\n%s", text, block[1])
		}
	}
	// The example of t:deploy is on the page about migrations, which TestMigrationsPage runs.
	migrations, err := os.ReadFile("../../../docs/MIGRATIONS.md")
	if err != nil {
		t.Fatal(err)
	}
	all += string(migrations)
	methods := new(testRun).methods()
	maps.Copy(methods, new(program).methods())
	for m := range methods {
		if !strings.Contains(all, ":"+m+"(") {
			t.Errorf("no example calls %s", m)
		}
	}
}
