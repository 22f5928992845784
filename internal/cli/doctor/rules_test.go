package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Old rules get a warning only if they leave annotations unenforced, or change what a pcall does.
func TestOutdatedRules(t *testing.T) {
	const object = "local T = object 't'\n"
	const replicated = object + "function T.replicated:try() pcall(error) end"
	sources := []command.Script{
		{Name: "plain.lua", Source: object},
		{Name: "annotated.lua", Source: object},
		{Name: "replicated.lua", Source: replicated},
		{Name: "local.lua", Source: object + "function T:try() pcall(error) end"},
		{Name: "renewed.lua", Source: replicated},
	}
	const old = savepointsVersion - 1
	rules := []command.Rules{
		{Script: "plain.lua", Version: old, Prototypes: []command.Strictness{{Object: "t"}}},
		{Script: "annotated.lua", Version: old, Prototypes: []command.Strictness{{Object: "t", Unenforced: true}}},
		{Script: "replicated.lua", Version: old},
		{Script: "local.lua", Version: old},
		{Script: "renewed.lua", Version: savepointsVersion},
	}
	var got []string
	for _, c := range outdatedRules(rules, sources) {
		_, effects, _ := strings.Cut(c.Seen, ": ")
		got = append(got, c.Of+": "+effects)
	}
	want := []string{"annotated.lua: the annotations of t are not enforced", "replicated.lua: pcall keeps the writes of a function that fails"}
	if !slices.Equal(got, want) {
		t.Errorf("got the warnings %q, want %q", got, want)
	}
}
