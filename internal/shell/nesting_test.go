package shell

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// A few times deeper, such code would overflow Go's stack.
func TestDeeplyNestedCodeIsRefused(t *testing.T) {
	effort.Long(t)
	const depth = 110_000
	source := "return " + strings.Repeat("{", depth) + strings.Repeat("}", depth)
	got := map[string]error{}
	_, got["CompileScript"] = CompileScript("data.lua", source)
	_, got["WordsOf"] = lint.WordsOf(source)
	for what, err := range got {
		if err == nil || !strings.Contains(err.Error(), "levels deep") {
			t.Errorf("%s: got %v, want an error about the depth", what, err)
		}
	}

	long := "return {" + strings.Repeat(`{name = "an ordinary row of data"}, `, 6000) + "}"
	if _, err := CompileScript("data.lua", long); err != nil {
		t.Errorf("a long list: %v", err)
	}
}
