package repl

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/chzyer/readline"
)

// typeahead is a terminal's input. While code runs, the terminal and not readline
// edits lines. A Ctrl-D that is typed then arrives as a zero byte when readline
// reads again: it is made Ctrl-D. Other zero bytes come from keys such as Ctrl-Space
// and are dropped, as readline would take them for the end of the input.
//
// readline draws the whole line again for each character: a pasted line of 10 KB took
// 12 s. So a text that is pasted, or arrives in one piece, becomes one key.
type typeahead struct {
	in    io.Reader
	cells *cells
	ahead atomic.Bool // the next Read returns what was typed while code ran
	read  []byte      // what may be the beginning of more
	keys  []byte      // for readline

	cooked atomic.Pointer[readline.State] // what exitRaw restores
}

const (
	// The terminal is asked to put these around a paste.
	pasteOn, pasteOff     = "\x1b[?2004h", "\x1b[?2004l"
	pasteBegin, pasteEnds = "\x1b[200~", "\x1b[201~"
	// pasteMin is from how many characters on a text is a paste without them: nobody
	// types so fast.
	pasteMin = 16

	// readline can't tell the Delete key from Ctrl-D, which exits on an empty line, so
	// it receives deleteKey, a noncharacter, instead.
	deleteSequence = "\x1b[3~"
	deleteKey      = '\uffff'

	// Ctrl-O opens the input in the editor. It becomes editKey and Enter, after which readline
	// stops reading the terminal.
	ctrlO   = 0x0f
	editKey = '\ufffe'
)

// otherKeys are Home, End and the arrows with Ctrl as tmux, screen, PuTTY and rxvt send
// them, which readline takes for text: Ctrl-A, Ctrl-E, Alt-B and Alt-F do the same.
var otherKeys = strings.NewReplacer(
	"\x1b[1~", "\x01", "\x1b[7~", "\x01", "\x1b[4~", "\x05", "\x1b[8~", "\x05",
	"\x1b[1;5D", "\x1bb", "\x1bOd", "\x1bb", "\x1b[1;5C", "\x1bf", "\x1bOc", "\x1bf",
	deleteSequence, string(deleteKey),
)

// makeRaw switches the terminal to raw mode for readline.
func (t *typeahead) makeRaw() error {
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
	if cooked := t.cooked.Load(); cooked != nil {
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

// take makes keys of what was read; over says that nothing more comes.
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
			t.keys = utf8.AppendRune(t.keys, t.cells.standIn(text))
		}
		t.read = rest
	}
}

// endsWithinKey reports whether what was read ends within the mark of a paste, or
// within the Delete key.
func endsWithinKey(read []byte) bool {
	at := bytes.LastIndexByte(read, readline.CharEsc)
	return at >= 0 && (strings.HasPrefix(pasteBegin, string(read[at:])) || string(read[at:]) == strings.TrimSuffix(deleteSequence, "~"))
}

// pastedText is a paste as text: terminals send line breaks as Enter. What is neither
// text nor layout is dropped.
func pastedText(text string) string {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.ToValidUTF8(text, "\ufffd"))
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return -1
		}
		return r
	}, text)
}

// fold replaces each long text between other keys by one key.
func (t *typeahead) fold(keys []byte) []byte {
	keys = bytes.ReplaceAll(keys, []byte{ctrlO}, []byte(string(editKey)+"\r"))
	if bytes.IndexByte(keys, readline.CharEsc) >= 0 { // a key of several characters
		text := strings.ReplaceAll(string(keys), "\x1b\r", string(t.cells.standIn("\n"))) // Alt-Enter
		return []byte(otherKeys.Replace(text))
	}
	if len(keys) < pasteMin {
		return keys
	}
	var out []byte
	for rest := keys; len(rest) > 0; {
		length, end := 0, 0
		for end < len(rest) {
			r, size := utf8.DecodeRune(rest[end:])
			if r == utf8.RuneError || !unicode.IsPrint(r) && r != '\t' {
				break
			}
			length, end = length+1, end+size
		}
		if length >= pasteMin {
			out = utf8.AppendRune(out, t.cells.standIn(string(rest[:end])))
		} else {
			out = append(out, rest[:end]...)
		}
		if rest = rest[end:]; len(rest) > 0 { // what ended the text, up to the next one
			size := max(1, bytes.IndexFunc(rest[1:], unicode.IsPrint)+1)
			out, rest = append(out, rest[:size]...), rest[size:]
		}
	}
	return out
}
