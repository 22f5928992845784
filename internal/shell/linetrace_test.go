package shell

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

func TestLongTraceGoesToPage(t *testing.T) {
	out := shelltest.NewBuffer()
	s := New(Config{Cluster: shelltest.New(), Out: out, Err: out, Pretty: &luatext.Pretty{Width: func() int { return 80 }}})
	t.Cleanup(s.Close)
	if err := s.WriteTrace(t.Context(), slices.Repeat([]string{"row"}, 100)); err != nil {
		t.Fatal(err)
	}
	end := strings.Repeat("row\n", 30)
	if got, want := out.Take(), end+"... 40 more lines; .page shows them\n"+end; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, err := s.Results(t.Context()); err != nil || got != strings.Repeat("row\n", 100) {
		t.Errorf(".page got %q, %v, want all 100 rows", got, err)
	}
}
