package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
)

// Scripts that exceed the default of code_bytes get a warning at the largest, since a cluster may have raised it.
func TestCheckCountsLoadedCode(t *testing.T) {
	var fields []string
	for i := range 60 {
		fields = append(fields, fmt.Sprintf("f%d: T", i))
	}
	large := fmt.Sprintf(`---@alias G<T> {%s}
---@alias H<T> G<{%[1]s}>
local X = object "x"
---@param a H<"%s">
function X.query:f(a) return a end`, strings.Join(fields, ", "), strings.Repeat("x", 80_000))
	found := Check([]command.Script{{Name: "a.lua", Source: `object "a"`}, {Name: "large.lua", Source: large}}, diag.Policy{})
	if got := fmt.Sprint(found); len(found) != 1 || !strings.Contains(got, "large.lua:1:1") || !strings.Contains(got, "default settings reject this: the loaded scripts") {
		t.Errorf("got %.500s, want one warning about the size of large.lua", got)
	}
}
