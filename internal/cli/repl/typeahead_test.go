package repl

import (
	"strings"
	"testing"
)

// Some terminals don't mark pasted text (they lack bracketed paste). The REPL therefore assumes
// that a tab in the middle of other text was pasted, and does not trigger completion for it. Each
// case maps the bytes of one read from the terminal to the number of tabs that must count as key
// presses.
func TestPastedTabs(t *testing.T) {
	for input, wantTabPresses := range map[string]int{
		"kv:set('a', {\r\tcount\t= 5,\r\t\tn\t= 2,\r})\r": 0,
		"a\t= 1\r":  0,
		"{\r\t1}\r": 0,
		"\t":        1,
		"cou\t":     1,
		"cou\t\r":   1,
		"\t2)\r":    1,
		"cou\t:i":   1,
	} {
		in := &typeahead{cells: new(cells)}
		folded := string(in.fold([]byte(input)))
		if got, text := strings.Count(folded, "\t"), in.cells.text([]rune(folded)); got != wantTabPresses || text != input {
			t.Errorf("%q: %d Tab keys, want %d; the text is %q", input, got, wantTabPresses, text)
		}
	}
}
