package syncsh

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// A project's directory can be embedded as it is, with its packages, its specs and their old scripts.
func TestScriptsOfAProject(t *testing.T) {
	c := Config{Scripts: fstest.MapFS{
		"till.lua":             {Data: []byte(`local tax, cron = require "tax", require "syncsh.cron" object("till", {version = 2})`)},
		"till_test.lua":        {Data: []byte(`test("a", function() end)`)},
		"spec/limits.lua":      {Data: []byte(`test("a", function() end)`)},
		"ab_test.lua":          {Data: []byte(`object("ab", "till") -- a test (two arms)`)},
		"api_spec.lua":         {Data: []byte(`object("api", "till")`)},
		"syncsh/cron/init.lua": {Data: []byte(`return {}`)},
		"tax/init.lua":         {Data: []byte(`return {}`)},
		"testdata/v1/till.lua": {Data: []byte(`object "till"`)},
	}}
	found, err := c.scripts()
	var names []string
	for _, s := range found {
		names = append(names, s.Name)
	}
	if want := []string{"ab_test.lua", "syncsh.cron.init.lua", "tax.lua", "till.lua", "syncsh.cron.lua"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("got %v and the error %v, want %v", names, err, want)
	}
}

func TestErrorInAPackageNamesItsFile(t *testing.T) {
	c := Config{Scripts: fstest.MapFS{
		"till.lua":     {Data: []byte(`local tax = require "tax" object "till"`)},
		"tax/init.lua": {Data: []byte(`return = 1`)},
	}}
	if _, err := c.scripts(); err == nil || !strings.Contains(err.Error(), "tax/init.lua:1:") {
		t.Errorf("got the error %v, want one in tax/init.lua", err)
	}
}

// An oversized script is refused unparsed, but a spec of that size is just left out.
func TestOversizedEmbeddedScript(t *testing.T) {
	padding := strings.Repeat(" ", 1<<20)
	files := fstest.MapFS{
		"till.lua":        {Data: []byte(`object "till"`)},
		"spec/limits.lua": {Data: []byte(`test("a", function() end)` + padding)},
	}
	c := Config{Scripts: files}
	if _, err := c.scripts(); err != nil {
		t.Errorf("got %v for a large spec, want no error", err)
	}
	files["till.lua"].Data = []byte(`object "till"` + padding)
	if _, err := c.scripts(); err == nil || !strings.Contains(err.Error(), "till.lua:1:1: the script has more than") {
		t.Errorf("got %v, want a refusal of till.lua for its size", err)
	}
}
