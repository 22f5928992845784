package shell

import (
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

func TestLongPreviewIsSummarizedAtTerminal(t *testing.T) {
	chunk := Chunk{Source: `counter.value = 1
		kv.data.x = nil
		for i = 1, 1200 do kv.data[i] = i end
		for i = 1, 30 do print(i) end
		return "done"`}
	preview := func(pretty *luatext.Pretty) (*Session, string) {
		out := shelltest.NewBuffer()
		s := New(Config{Cluster: shelltest.New(), Out: out, Err: out, Pretty: pretty})
		t.Cleanup(s.Close)
		if hasEffects, err := s.ExecDryRun(t.Context(), chunk); err != nil || !hasEffects {
			t.Fatalf("got effects: %v, and the error %v", hasEffects, err)
		}
		return s, out.Take()
	}
	_, piped := preview(nil)
	if got := strings.Count(piped, " -> "); got != 1000 || !strings.HasSuffix(piped, "\n         and 202 more\nnothing was changed\n") {
		t.Errorf("without a terminal: got %d changes, and the end %q; want 1000, and a count of the rest", got, piped[len(piped)-60:])
	}

	s, got := preview(&luatext.Pretty{Width: func() int { return 80 }})
	const want = `printed  1
printed  2
printed  3
         and 27 more
result   "done"
charged
changes  counter.value  0 -> 1
         kv.data.x  "red" -> nil
         kv.data[1]  nil -> 1
         and 1199 more
in all   counter.value: 1 changed
         kv.data: 998 added, 1 removed
         202 more that the node does not list
nothing was changed; .page shows more
`
	if got = regexp.MustCompile(`charged.*`).ReplaceAllString(got, "charged"); got != want {
		t.Errorf("at a terminal: got\n%s\nwant\n%s", got, want)
	}
	if all, err := s.Results(t.Context()); err != nil || all != piped {
		t.Errorf(".all: got %d bytes and the error %v, want the %d bytes that a pipe gets", len(all), err, len(piped))
	}
}
