package shell_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// stderrOf runs a script and returns its warnings, followed by its error.
func stderrOf(t *testing.T, script string) string {
	out := shelltest.NewBuffer()
	s := shell.New(shell.Config{Cluster: shelltest.New(), Out: shelltest.NewBuffer(), Err: out})
	defer s.Close()
	if err := s.Run(t.Context(), "a.lua", script, nil); err != nil {
		fmt.Fprint(out, err)
	}
	return out.Take()
}

func TestIgnoredOptions(t *testing.T) {
	for script, want := range map[string]string{
		"for i = 1, 3 do\nevery(9, print, {renewl = true}):stop() end":          `warning: a.lua:2: every: unknown option "renewl"; expected one of: renewal`,
		`every(9, print, {renewal = "no"}):stop()`:                              `option "renewal" must be a boolean, not a string`,
		`local o = {topic = "a", form = 0} pcall(watch, o)`:                     `a.lua:1: watch: unknown option "form"`,
		`watch{topic = "a", from = "0"}`:                                        "'from' must be a number, not a string",
		`pcall(watch, {topic = "a", object = kv})`:                              `option "object" is ignored`,
		`pcall(http.get, "nowhere", {timout = 1})`:                              `http.get: unknown option "timout"`,
		`pcall(http.post, "nowhere", "", {headers = "a: b"})`:                   `option "headers" must be a table`,
		`require("syncsh.time").time{year = 1, month = 1, day = 1, minute = 5}`: `unknown option "minute"`,

		// Surplus arguments are ordinary Lua.
		`json.encode({}, 2)`:                                          "",
		`after(9, print, "text"):stop()`:                              "",
		`math.randomseed(os.time())`:                                  "",
		`local time = require("syncsh.time") time.time(time.date(0))`: "",
	} {
		if got := stderrOf(t, script); !strings.Contains(got, want) || (want == "" && got != "") || strings.Count(got, "warning") > 1 {
			t.Errorf("%s\ngot  %s\nwant %s", script, got, want)
		}
	}
}
