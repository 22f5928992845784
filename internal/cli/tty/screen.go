package tty

import (
	"os"
	"os/signal"
	"strings"
	"sync"

	"golang.org/x/term"
)

// enterScreen switches to the alternate screen, hides the cursor and disables line
// wrapping, so that the terminal truncates long lines. leaveScreen undoes this.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[2J"
	leaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// Control keys, as delivered by Screen.Keys.
const (
	CtrlC = 0x03
	CtrlD = 0x04
)

// A Screen is a terminal in full-screen mode. Close restores the terminal, and must be
// called on every exit path, including panics.
type Screen struct {
	in, out *os.File
	state   *term.State
	keys    chan byte
	resized chan os.Signal
	once    sync.Once
}

// OpenScreen puts the terminal in raw mode and switches to the alternate screen.
func OpenScreen(in, out *os.File) (*Screen, error) {
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, err
	}
	s := &Screen{in: in, out: out, state: state, keys: make(chan byte, 16), resized: make(chan os.Signal, 1)}
	if _, err := out.WriteString(enterScreen); err != nil {
		s.Close()
		return nil, err
	}
	notifyResize(s.resized)
	go s.read()
	return s, nil
}

// read forwards keys until the input ends. A blocked read cannot be cancelled, so this
// goroutine outlives Close.
func (s *Screen) read() {
	defer close(s.keys)
	b := make([]byte, 64)
	for {
		n, err := s.in.Read(b)
		for _, key := range b[:n] {
			select {
			case s.keys <- key:
			default: // drop keys if the receiver is not keeping up
			}
		}
		if err != nil {
			return
		}
	}
}

// Keys returns a channel of typed bytes, which is closed at the end of the input.
func (s *Screen) Keys() <-chan byte { return s.keys }

// Resized returns a channel that signals terminal resizes, on systems that report them.
func (s *Screen) Resized() <-chan os.Signal { return s.resized }

// Size returns the terminal's size in characters, or 80 by 24 if it is unknown.
func (s *Screen) Size() (width, height int) {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil || width <= 0 || height <= 0 {
		return 80, 24
	}
	return width, height
}

// Draw replaces the screen's contents with lines, in a single write to avoid flicker.
func (s *Screen) Draw(lines []string) error {
	var b strings.Builder
	b.WriteString("\x1b[H")
	for i, line := range lines {
		if i > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString(line)
		b.WriteString("\x1b[K")
	}
	b.WriteString("\x1b[J")
	_, err := s.out.WriteString(b.String())
	return err
}

// Close restores the terminal.
func (s *Screen) Close() {
	s.once.Do(func() {
		signal.Stop(s.resized)
		s.out.WriteString(leaveScreen) // best effort
		term.Restore(int(s.in.Fd()), s.state)
	})
}

// CloseOnPanic restores the terminal and re-panics if the goroutine is panicking. Every
// goroutine other than the one that calls Close should defer it.
func (s *Screen) CloseOnPanic() {
	if p := recover(); p != nil {
		s.Close()
		panic(p)
	}
}
