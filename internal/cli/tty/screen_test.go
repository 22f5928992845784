package tty

import (
	"bytes"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/term"
)

// waitTimeout is how long a test waits for expected output before it fails.
const waitTimeout = 30 * time.Second

// fakeDisplay stands in for a terminal's display: it records everything that is written to the
// terminal.
type fakeDisplay struct {
	mu      sync.Mutex
	output  bytes.Buffer
	written chan struct{}
}

func newFakeDisplay(tty *os.File) *fakeDisplay {
	g := &fakeDisplay{written: make(chan struct{}, 1)}
	go func() {
		b := make([]byte, 4096)
		for {
			n, err := tty.Read(b)
			g.mu.Lock()
			g.output.Write(b[:n])
			g.mu.Unlock()
			select {
			case g.written <- struct{}{}:
			default:
			}
			if err != nil {
				return
			}
		}
	}()
	return g
}

// awaitText waits until the output ends with the given text.
func (g *fakeDisplay) awaitText(t *testing.T, text string) {
	t.Helper()
	timeout := time.After(waitTimeout)
	for {
		g.mu.Lock()
		seen := g.output.String()
		g.mu.Unlock()
		if strings.HasSuffix(seen, text) {
			return
		}
		select {
		case <-g.written:
		case <-timeout:
			t.Fatalf("want %q at the end of %q", text, seen)
		}
	}
}

func openPTY(t *testing.T) (person, terminal *os.File) {
	t.Helper()
	person, terminal, err := pty.Open()
	if err != nil {
		t.Skipf("no pseudo-terminal here: %v", err)
	}
	t.Cleanup(func() { terminal.Close(); person.Close() })
	return person, terminal
}

// terminalSettings returns a terminal's current settings, such as whether it echoes input.
func terminalSettings(t *testing.T, f *os.File) *term.State {
	t.Helper()
	s, err := term.GetState(int(f.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestScreen(t *testing.T) {
	person, terminal := openPTY(t)
	before := terminalSettings(t, terminal)
	g := newFakeDisplay(person)
	s, err := OpenScreen(terminal, terminal)
	if err != nil {
		t.Fatal(err)
	}
	g.awaitText(t, enterScreen)
	if reflect.DeepEqual(terminalSettings(t, terminal), before) {
		t.Error("keys are not passed on one by one")
	}
	if err := s.Draw([]string{"one", "two"}); err != nil {
		t.Fatal(err)
	}
	g.awaitText(t, "\x1b[Hone\x1b[K\r\ntwo\x1b[K\x1b[J")
	if err := pty.Setsize(person, &pty.Winsize{Rows: 7, Cols: 33}); err != nil {
		t.Fatal(err)
	}
	if w, h := s.Size(); w != 33 || h != 7 {
		t.Errorf("%d columns, %d rows", w, h)
	}
	if _, err := person.WriteString("q"); err != nil {
		t.Fatal(err)
	}
	select {
	case key := <-s.Keys():
		if key != 'q' {
			t.Errorf("key %q", key)
		}
	case <-time.After(waitTimeout):
		t.Fatal("no key")
	}
	s.Close()
	s.Close()
	g.awaitText(t, leaveScreen)
	if !reflect.DeepEqual(terminalSettings(t, terminal), before) {
		t.Error("the terminal is not as it was")
	}
}

// If code panics while a Screen is open, the terminal's settings must be restored and the panic
// must propagate. Deferring either Close or CloseOnPanic must be enough for that.
func TestScreenAfterPanic(t *testing.T) {
	for name, panicWith := range map[string]func(s *Screen){
		"where it is closed": func(s *Screen) {
			defer s.Close()
			panic("here")
		},
		"beside it": func(s *Screen) {
			defer s.CloseOnPanic()
			panic("here")
		},
	} {
		t.Run(name, func(t *testing.T) {
			person, terminal := openPTY(t)
			before := terminalSettings(t, terminal)
			g := newFakeDisplay(person)
			s, err := OpenScreen(terminal, terminal)
			if err != nil {
				t.Fatal(err)
			}
			func() {
				defer func() {
					if p := recover(); p != "here" {
						t.Errorf("the panic is lost: %v", p)
					}
				}()
				panicWith(s)
			}()
			g.awaitText(t, leaveScreen)
			if !reflect.DeepEqual(terminalSettings(t, terminal), before) {
				t.Error("the terminal is not as it was")
			}
		})
	}
}

func TestNoTerminal(t *testing.T) {
	f, err := os.Create(t.TempDir() + "/file")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if s, err := OpenScreen(f, f); err == nil {
		t.Errorf("a screen on a file: %v", s)
	}
	if NewBar(f) != nil || Is(f) {
		t.Error("a file is a terminal")
	}
}
