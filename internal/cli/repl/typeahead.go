package repl

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/chzyer/readline"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// typeahead filters terminal input for readline. A Ctrl-D typed while code is running
// arrives as a zero byte, which typeahead converts back to Ctrl-D. It drops other zero
// bytes, such as that of Ctrl-Space, because readline would treat them as EOF.
//
// It also replaces pasted text with a single placeholder key (see cells). Otherwise
// readline would redraw the whole line for each character, which takes 12 s for a 10 KB
// line.
type typeahead struct {
	in    io.Reader
	cells *cells
	ahead atomic.Bool // the next Read returns text that was typed while code was running
	read  []byte      // unprocessed input, such as an incomplete escape sequence
	keys  []byte      // processed input, ready for readline

	cooked atomic.Pointer[readline.State] // the terminal mode that exitRaw restores
}

const (
	// Escape sequences that enable bracketed paste mode and delimit a paste.
	pasteOn, pasteOff     = "\x1b[?2004h", "\x1b[?2004l"
	pasteBegin, pasteEnds = "\x1b[200~", "\x1b[201~"
	// Text counts as a paste if at least pasteMin bytes arrive in one read.
	pasteMin = 16

	// readline treats the Delete key like Ctrl-D, which exits on an empty line. To avoid
	// this, the key's escape sequence is replaced with deleteKey, a Unicode noncharacter.
	deleteSequence = "\x1b[3~"
	deleteKey      = '\uffff'

	// Ctrl-O opens the input in the editor. It is translated to editKey followed by Enter,
	// so that readline stops reading the terminal before the editor starts.
	ctrlO   = 0x0f
	editKey = '\ufffe'
)

// otherKeys maps Home, End, Ctrl-Left and Ctrl-Right to their readline equivalents. tmux,
// screen, PuTTY and rxvt send sequences for these keys that readline would insert as text.
var otherKeys = strings.NewReplacer(
	"\x1b[1~", "\x01", "\x1b[7~", "\x01", "\x1b[4~", "\x05", "\x1b[8~", "\x05",
	"\x1b[1;5D", "\x1bb", "\x1bOd", "\x1bb", "\x1b[1;5C", "\x1bf", "\x1bOc", "\x1bf",
	deleteSequence, string(deleteKey),
)

// makeRaw switches the terminal to raw mode for readline, unless it already has.
func (t *typeahead) makeRaw() error {
	if t.cooked.Load() != nil {
		return nil
	}
	fd := readline.GetStdin()
	cooked, err := readline.GetState(fd)
	if err != nil {
		return err
	}
	t.cooked.Store(cooked)
	t.ahead.Store(typedAhead(fd))
	_, err = readline.MakeRaw(fd)
	return err
}

func (t *typeahead) exitRaw() error {
	if cooked := t.cooked.Swap(nil); cooked != nil {
		return readline.Restore(readline.GetStdin(), cooked)
	}
	return nil
}

// Close leaves standard input open.
func (t *typeahead) Close() error { return nil }

func (t *typeahead) Read(p []byte) (int, error) {
	for len(t.keys) == 0 {
		n, err := t.in.Read(p)
		ahead := t.ahead.Swap(false)
		for _, c := range p[:n] {
			if c == 0 && ahead {
				c = readline.CharDelete
			}
			if c != 0 {
				t.read = append(t.read, c)
			}
		}
		t.take(n == 0 || err != nil)
		if n == 0 || err != nil {
			n = copy(p, t.keys)
			t.keys = t.keys[n:]
			return n, err
		}
	}
	n := copy(p, t.keys)
	t.keys = t.keys[n:]
	return n, nil
}

// take converts t.read into keys. It keeps an incomplete escape sequence or paste for the
// next call, unless the input has ended (over is true).
func (t *typeahead) take(over bool) {
	for len(t.read) > 0 {
		typed, rest, pasted := bytes.Cut(t.read, []byte(pasteBegin))
		if !pasted {
			if over || !endsWithinKey(typed) {
				t.keys = append(t.keys, t.fold(typed)...)
				t.read = nil
			}
			return
		}
		text, rest, whole := bytes.Cut(rest, []byte(pasteEnds))
		if !whole && !over {
			return
		}
		t.keys = append(t.keys, t.fold(typed)...)
		if text := pastedText(string(text)); text != "" {
			t.keys = utf8.AppendRune(t.keys, t.cells.placeholder(text))
		}
		t.read = rest
	}
}

// endsWithinKey reports whether the input ends partway through the start-of-paste sequence
// or the Delete key's sequence.
func endsWithinKey(read []byte) bool {
	at := bytes.LastIndexByte(read, readline.CharEsc)
	return at >= 0 && (strings.HasPrefix(pasteBegin, string(read[at:])) || string(read[at:]) == strings.TrimSuffix(deleteSequence, "~"))
}

// pastedText normalises a paste. It converts carriage returns, which terminals send for
// line breaks, to newlines, and drops control characters other than newline and tab.
func pastedText(text string) string {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.ToValidUTF8(text, "\ufffd"))
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return -1
		}
		return r
	}, text)
}

// layoutTab matches a tab that indents or aligns code. It identifies a paste that is shorter
// than pasteMin; other short input may be keys that a slow connection delivered together.
var layoutTab = lazyregexp.New(`[\r\n]\t+[^\t]|\t(=|--)`)

// fold replaces each long run of printable text with a single placeholder key. In a paste it
// also replaces each run with a tab, which readline would take for the Tab key.
func (t *typeahead) fold(keys []byte) []byte {
	keys = bytes.ReplaceAll(keys, []byte{ctrlO}, []byte(string(editKey)+"\r"))
	if bytes.IndexByte(keys, readline.CharEsc) >= 0 { // the input contains an escape sequence
		text := strings.ReplaceAll(string(keys), "\x1b\r", string(t.cells.placeholder("\n"))) // Alt-Enter inserts a line break
		return []byte(otherKeys.Replace(text))
	}
	if len(keys) < pasteMin && !layoutTab.Match(keys) {
		return keys
	}
	var out []byte
	for rest := keys; len(rest) > 0; {
		length, end := 0, 0
		for end < len(rest) {
			r, size := utf8.DecodeRune(rest[end:])
			if r == utf8.RuneError || !isText(r) {
				break
			}
			length, end = length+1, end+size
		}
		if length >= pasteMin || bytes.IndexByte(rest[:end], '\t') >= 0 {
			out = utf8.AppendRune(out, t.cells.placeholder(string(rest[:end])))
		} else {
			out = append(out, rest[:end]...)
		}
		if rest = rest[end:]; len(rest) > 0 { // copy the control keys up to the next run of text
			size := max(1, bytes.IndexFunc(rest[1:], isText)+1)
			out, rest = append(out, rest[:size]...), rest[size:]
		}
	}
	return out
}

func isText(r rune) bool { return unicode.IsPrint(r) || r == '\t' }
