package sqlquery

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// The error for a path names an expression, which gives the nested value.
func TestNestedFieldAdvice(t *testing.T) {
	f := newFixture(t, "unused", "")
	const source = `local G = object "game" function G:init() self.rows = {{profile = {email = "e", ["a b"] = 2, prefs = {lang = "en"}}}} end`
	_, _, err := f.client.Deploy(f.ctx, []client.Script{{Name: "game.lua", Source: source}})
	f.must(err)
	for path, want := range map[string]string{"profile.email": `"e"`, "profile.prefs.lang": `"en"`, "p.profile.email": `"e"`, `profile."a b"`: "2"} {
		failure := f.ask("select " + path + " from game.rows p")
		_, advice, found := strings.Cut(failure, "for a nested field, write ")
		if !found {
			t.Errorf("%s: got %s, want the form for a nested field", path, failure)
			continue
		}
		f.check("select "+advice+" from game.rows p", want)
	}
	f.check("select p.profile.prefs.lang from game.rows p", "! write COLUMN ->> '$.FIELD.FIELD'")
	if got := f.ask("select q.profile from game.rows p"); !strings.HasSuffix(got, "no such column: q.profile") {
		t.Errorf("a wrong alias gets %s, want no advice", got)
	}
}
