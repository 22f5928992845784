package spec

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// writeProject returns a directory with the given files.
func writeProject(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, source := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// The simulator skips the time in which nothing happens, and does not count it towards
// Config.Limit, the limit on a test's simulated duration. A Lua test can therefore sleep for a
// month under a limit of ten minutes. The timers of objects and clients must fire on time and in
// order, and calls and watches must still work afterwards. A test that waits forever must still
// fail.
func TestIdleTimeIsSkipped(t *testing.T) {
	effort.Long(t)
	dir := writeProject(t, map[string]string{
		"bell.lua": `local B = object "bell"
function B:init() self.rung = {} end
function B.replicated:set() after(7 * 86400, "ring") end
function B.replicated:ring() table.insert(self.rung, now()) self:set() end`,
		"bell_spec.lua": `test("a month", function(t)
  local day, began, heard, rung = 86400, now(), 0, nil
  bell:set()
  watch("bell.rung", function() heard = now() end)
  after(10 * day, function() rung = #bell.rung end)
  local asleep = now()
  t:sleep(30 * day)
  t:near(now(), asleep + 30 * day, 0.01)
  t:equal({rung, #bell.rung}, {1, 4})
  for i, at in ipairs(bell.rung) do t:near(at, began + i * 7 * day, 30) end
  t:truthy(heard > began + 28 * day - 1)
  bell:set()
end)
test("no end", function(t) watch("nothing"):wait() end)`,
	})
	c := defaultConfig(3)
	c.Limit = 10 * time.Minute
	if r, text := c.run(t, load(t, dir)); !r.Tests[0].Passed || r.Tests[1].Passed {
		t.Error(text)
	}
}

// sweeper returns a script with a periodic timer, which records how late it has been at worst.
func sweeper(seconds int) string {
	return fmt.Sprintf(`local S = object "sweeper"
function S:init() self.runs, self.late, self.at = 0, 0, now() after(%d, "sweep") end
function S.replicated:sweep()
  self.runs, self.late, self.at = self.runs + 1, math.max(self.late, now() - self.at - %[1]d), now()
  after(%[1]d, "sweep")
end`, seconds)
}

// A long sleep passes beside a periodic timer, which fires on time. A watch gets each change within seconds.
func TestSleepBesideAPeriodicTimer(t *testing.T) {
	effort.Long(t)
	dir := writeProject(t, map[string]string{
		"sweeper.lua": sweeper(60),
		"sweeper_spec.lua": `test("a day", function(t)
  t:sleep(86400)
  t:near(sweeper.runs, 1440, 15)
  t:truthy(sweeper.late < 8, sweeper.late)
end)
test("watched", function(t)
  local heard, worst, last = 0, 0, sweeper.at
  watch("sweeper.at", function()
    local began, at = now(), sweeper.at
    if at > last then -- a watch that resumes may repeat an update
      heard, worst, last = heard + 1, math.max(worst, began - at), at
    end
  end)
  t:sleep(3630)
  t:truthy(heard >= 60, heard)
  t:truthy(worst < 15, worst)
end)`,
	})
	c := defaultConfig(1)
	c.Limit = 15 * time.Minute
	if r, text := c.run(t, load(t, dir)); !r.Tests[0].Passed || !r.Tests[1].Passed {
		t.Error(text)
	}
}

// Beside a periodic timer, a spec that would never end, or only after years, still reaches the limit.
func TestHangBesideAPeriodicTimer(t *testing.T) {
	effort.Long(t)
	for _, body := range []string{
		`watch("nothing"):wait()`,
		"while true do t:sleep(1) end",
		"while true do t:sleep(600) end",
		"t:sleep(10 * 365 * 86400)",
	} {
		dir := writeProject(t, map[string]string{
			"sweeper.lua":      sweeper(1),
			"sweeper_spec.lua": `test("hangs", function(t) ` + body + " end)",
		})
		c := defaultConfig(1)
		c.Limit = 6 * time.Minute
		if _, text := c.run(t, load(t, dir)); !strings.Contains(text, "still running after 6m") {
			t.Errorf("%s: got %s, want a failure at the limit", body, text)
		}
	}
}
