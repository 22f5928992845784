package play

import (
	"strings"
	"testing"
)

// The playground has no command line, so the advice for data that blocks a deploy must work in its editor.
func TestAdviceToMigrate(t *testing.T) {
	g := openPage(t, 3)
	deploy := func(source, outcome string) string {
		g.output.Reset()
		g.send(Request{Op: "deploy", Name: "till.lua", Text: source})
		g.advanceUntil(outcome, func() bool { return strings.Contains(g.output.String(), outcome+" ") })
		return g.output.String()
	}
	const class = "---@class Till\n---@field total integer\n"
	deploy(`object "till"`, LineDeployed)
	if got := deploy(class+`object("till", {schema = "Till"})`, LineRefused); !strings.Contains(got, "version = 2 for till") || strings.Contains(got, "syncsh ") {
		t.Errorf("got %q, want advice that names the version and no command", got)
	}
	deploy(class+`local Till = object("till", {schema = "Till", version = 2})
function Till:init() self.total = 0 end
function Till:migrate() self.total = 0 end`, LineDeployed)
}
