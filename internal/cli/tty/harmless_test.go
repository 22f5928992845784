package tty

import (
	"slices"
	"strings"
	"testing"
)

func TestGuard(t *testing.T) {
	for in, want := range map[string]string{
		"größe\t語 \ufffd\n":               "größe\t語 \ufffd\n",
		"\x1b]0;title\a\x1b[2J\r\x7f":     `\027]0;title\007\027[2J\013\127`,
		"a\u202eb\u2066":                  `a\226\128\174b\226\129\166`,
		"\u05e9\u200f\u200c\u200d":        "\u05e9\u200f\u200c\u200d",
		"\u009b2J \x9b2J":                 `\194\1552J \1552J`,
		"\x1b[8m\x1b[1;08m\x1b[38;5;1;8m": `\027[8m\027[1;08m\027[38;5;1;8m`,
		"\x1b[38;5;8m\x1b[48;2;8;8;8m":    "\x1b[38;5;8m\x1b[48;2;8;8;8m",
		Paint(Red, "a\x1b[Hb") + "\n":     Paint(Red, `a\027[Hb`) + "\n",
	} {
		var b strings.Builder
		if n, err := (Guard{&b}).Write([]byte(in)); n != len(in) || err != nil {
			t.Errorf("%q: %d bytes, %v", in, n, err)
		}
		if b.String() != want {
			t.Errorf("%q: got %q, want %q", in, b.String(), want)
		}
	}
}

func TestCanvas(t *testing.T) {
	const draws = "\x1b[?1049h\x1b[2J\x1b[3;4H\x1b[31m語\r\b\x1b[K\x1b(B\x1b[m\x1b7\x1b[?25l\a"
	for in, want := range map[string]string{
		draws:                            draws,
		"\x1b]0;title\x1b\\":             `\027]0;title\027\`,
		"\x1b]52;c;eA==\a":               `\027]52;c;eA==` + "\a",
		"\x1b[8m\x1b[6n\x1b[21t":         `\027[8m\027[6n\027[21t`,
		"\x1bP$q\x1b(0\x1b[?1000h\u009d": `\027P$q\027(0\027[?1000h\194\157`,
	} {
		for _, size := range []int{1, len(in)} {
			var b strings.Builder
			c := Canvas{Terminal: &b}
			for part := range slices.Chunk([]byte(in), size) {
				if n, err := c.Write(part); n != len(part) || err != nil {
					t.Errorf("%q: %d bytes, %v", part, n, err)
				}
			}
			if b.String() != want {
				t.Errorf("%q in writes of %d: got %q, want %q", in, size, b.String(), want)
			}
		}
	}
}

// The bytes of one UTF-8 character may be split across two writes, for example when a buffer is
// flushed. Such a character must reach the terminal intact, instead of being escaped as invalid
// UTF-8.
func TestWholeCharacters(t *testing.T) {
	const text = "東京 ö 🙂\xe6 end\n"
	for size := 1; size <= len(text); size++ {
		var b strings.Builder
		w := &WholeCharacters{To: Guard{&b}}
		for part := range slices.Chunk([]byte(text), size) {
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		if b.String() != Harmless(text) {
			t.Errorf("in writes of %d bytes: %q", size, b.String())
		}
	}
}
