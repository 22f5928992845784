package tty

import (
	"bytes"
	"strings"
	"testing"
	"time"
)

func TestColours(t *testing.T) {
	for _, c := range []struct {
		none, term string
		want       bool
	}{{"", "xterm", true}, {"1", "xterm", false}, {"", "dumb", false}} {
		t.Setenv("NO_COLOR", c.none)
		t.Setenv("TERM", c.term)
		if Colours() != c.want {
			t.Errorf("NO_COLOR=%s TERM=%s: %v", c.none, c.term, !c.want)
		}
	}
}

// Clean neutralizes control characters, so that untrusted text can't move the cursor or start a new
// line.
func TestClean(t *testing.T) {
	for text, want := range map[string]string{
		"plain":             "plain",
		"a\nb\tc":           "a b c",
		"\x1b[2J\x07\x9b1m": "?[2J??1m",
		"\xff\xfe":          "??",
		"größe 漢\u202e":     "größe 漢?",
	} {
		if got := Clean(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestCut(t *testing.T) {
	for _, c := range []struct {
		text  string
		width int
		want  string
	}{{"größe", 3, "grö"}, {"größe", 5, "größe"}, {"größe", 9, "größe"}, {"größe", 0, ""}, {"", 3, ""}, {"x", -1, ""}, {"aäb語c", 4, "aäb"}, {"e\u0301a", 1, "e\u0301"}} {
		if got := Cut(c.text, c.width); got != c.want {
			t.Errorf("%q cut to %d: %q, want %q", c.text, c.width, got, c.want)
		}
	}
}

// fakeClock supplies the current time to a progress bar, so that a test controls when the bar is
// redrawn.
type fakeClock struct{ now time.Time }

func newTestBar(width int) (*Bar, *bytes.Buffer, *fakeClock) {
	var out bytes.Buffer
	c := &fakeClock{time.Unix(1000, 0)}
	return &Bar{out: &out, now: func() time.Time { return c.now }, width: func() int { return width }}, &out, c
}

// lastDrawnLine returns the text that the progress bar's line shows after its final redraw.
func lastDrawnLine(out *bytes.Buffer) string {
	text := out.String()
	return text[strings.LastIndex(text, "\x1b[K")+len("\x1b[K"):]
}

func TestBar(t *testing.T) {
	b, out, c := newTestBar(100)
	b.Bytes("copy", 0, 10<<20)
	if got, want := lastDrawnLine(out), "copy  [------------------------]    0%  0 B of 10.0 MiB"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	before := out.Len()
	b.Bytes("copy", 1<<20, 10<<20)
	if out.Len() != before {
		t.Error("it is drawn more often than it may cost")
	}
	c.now = c.now.Add(2 * time.Second)
	b.Bytes("copy", 5<<20, 10<<20)
	if got, want := lastDrawnLine(out), "copy  [############------------]   50%  5.0 MiB of 10.0 MiB  2.5 MiB/s"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	// Progress beyond the total is shown as 100%, and is drawn without waiting for the next
	// refresh.
	b.Bytes("copy", 11<<20, 10<<20)
	if got := lastDrawnLine(out); !strings.Contains(got, "100%  10.0 MiB of 10.0 MiB") {
		t.Errorf("%q", got)
	}
	before = out.Len()
	b.Bytes("copy", 11<<20, 10<<20)
	if out.Len() != before {
		t.Error("the end is drawn again and again")
	}
	// A change of task is also drawn without waiting for the next refresh.
	b.Show("next", -1, "nobody knows how long")
	if got := lastDrawnLine(out); got != "next  nobody knows how long" {
		t.Errorf("%q", got)
	}
	b.Clear()
	if lastDrawnLine(out) != "" {
		t.Errorf("%q is left", lastDrawnLine(out))
	}
}

// The progress bar must be at least one column narrower than the terminal. A line that fills the
// whole width would wrap, so every redraw would start a new line.
func TestBarFitsTerminal(t *testing.T) {
	for width := 1; width < 120; width++ {
		b, out, _ := newTestBar(width)
		b.Bytes("snapshot of the leader", 5<<40, 10<<40)
		if n := len(lastDrawnLine(out)); n >= width {
			t.Fatalf("%d characters on %d columns: %q", n, width, lastDrawnLine(out))
		}
	}
}

func TestNoBar(t *testing.T) {
	var b *Bar
	b.Bytes("x", 1, 2)
	b.Show("x", 1, "")
	b.Clear()
}

func TestWidth(t *testing.T) {
	for text, want := range map[string]int{
		"a\tb": 6, "e\u0301": 1, "語": 2, "。": 2, "Ａ": 2, "ｱ": 1, "😀": 2, "👍🏽": 2, "🇩🇪": 2, "❤\ufe0f": 2, "👩\u200d💻": 2,
	} {
		if got := Width(text); got != want {
			t.Errorf("%q is %d columns wide, want %d", text, got, want)
		}
	}
	if got := Cut("a👩\u200d💻b", 3); got != "a👩\u200d💻" {
		t.Errorf("cut within an emoji: %q", got)
	}
}
