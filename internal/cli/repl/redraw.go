package repl

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

const (
	// watchPeriod is the refresh interval of --watch and the default for .watch.
	watchPeriod = time.Second
	// watchPeriodMin keeps a typo from overloading the cluster.
	watchPeriodMin = 100 * time.Millisecond
)

var errWatchArgs = &clierr.UsageError{Text: ".watch requires an expression, such as '.watch counter.value' or '.watch 1s counter.value'"}

// dotWatch implements .watch [PERIOD] EXPR. Given a period and a terminal, it redraws the
// value in place until Ctrl-C. Otherwise it prints a line per period until .stop.
func dotWatch(ctx context.Context, c *Console, arg string) error {
	period, expr := watchPeriod, arg
	first, rest, _ := strings.Cut(arg, " ")
	given, err := time.ParseDuration(first)
	redraw := err == nil
	if redraw {
		period, expr = given, strings.TrimSpace(rest)
	}
	switch {
	case expr == "":
		return errWatchArgs
	case period < watchPeriodMin:
		return &clierr.UsageError{Text: fmt.Sprintf(".watch %v: the shortest period is %v", period, watchPeriodMin)}
	case redraw && c.pretty != nil:
		return c.redraw(ctx, period, expr)
	}
	return c.Session.PrintEvery(ctx, period, expr)
}

// redraw shows the value of an expression, updating it in place until ctx is done.
// Evaluation errors are displayed and do not stop it.
func (c *Console) redraw(ctx context.Context, period time.Duration, expr string) error {
	value, err := c.Session.Prepare("watch", expr)
	if err != nil {
		return err
	}
	p := *c.pretty
	p.Colours = false // lines are truncated, which would break escape sequences
	at := redrawn{terminal: c.terminal}
	return repeatEvery(ctx, c.Session.Done(), period, func() error {
		values, err := value(ctx)
		if ctx.Err() != nil || c.Session.Err() != nil {
			return c.Session.Err() // nil after Ctrl-C, the normal way to stop
		}
		lines := []string{fmt.Sprintf("every %v: %s  %s  Ctrl-C to stop", period, expr, time.Now().Format(time.TimeOnly))}
		if err != nil {
			lines = append(lines, strings.Split(luatext.ErrorText(err, false), "\n")...)
		} else {
			lines = append(lines, p.Lines(values)...)
		}
		return at.draw(lines)
	})
}

// repeatEvery calls f once per period until f fails, ctx is done or the channel is closed.
func repeatEvery(ctx context.Context, over <-chan struct{}, period time.Duration, f func() error) error {
	for {
		if err := f(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-over:
			return nil
		case <-time.After(period):
		}
	}
}

// redrawn is a region of the terminal that is redrawn in place.
type redrawn struct {
	terminal *os.File
	drawn    int // number of lines currently shown
}

func (p *redrawn) draw(lines []string) error {
	height := heightOf(p.terminal)
	_, err := os.Stdout.WriteString(overdraw(lines, p.drawn, screenWidth(), height))
	p.drawn = min(len(lines), height-1)
	return err
}

// overdraw returns terminal output that replaces the previously drawn lines with new ones.
// It omits lines that do not fit, so that the terminal does not scroll.
func overdraw(lines []string, drawn, width, height int) string {
	var b strings.Builder
	if drawn > 0 {
		fmt.Fprintf(&b, "\x1b[%dA", drawn)
	}
	b.WriteString("\r\x1b[J")
	if most := height - 1; len(lines) > most {
		lines = append(lines[:most-1:most-1], cutShort)
	}
	for _, line := range lines {
		b.WriteString(tty.Cut(tty.Harmless(line), width-1) + "\n")
	}
	return b.String()
}

// cutShort is shown as the last line when the output is too tall for the terminal.
const cutShort = "..."

// Repeat calls f with standard output. If the more flag is set, it repeats the call every
// second until ctx is done. If inPlace is also set, each output replaces the previous one
// on a terminal. An error from the first call is returned; later errors are printed.
func Repeat(ctx context.Context, more, inPlace bool, f func(w io.Writer) error) error {
	if !more {
		return f(tty.Stdout)
	}
	at := redrawn{terminal: os.Stdout}
	inPlace = inPlace && tty.Is(os.Stdout)
	first := true
	return repeatEvery(ctx, nil, watchPeriod, func() error {
		var text bytes.Buffer
		err := f(&text)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && first:
			return err
		case err != nil && inPlace:
			fmt.Fprintf(&text, "%s  %s\n", time.Now().Format(time.TimeOnly), luatext.ErrorText(err, false))
		case err != nil:
			fmt.Fprintln(tty.Stderr, luatext.ErrorText(err, false))
		}
		first = false
		if inPlace {
			return at.draw(strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n"))
		}
		_, err = text.WriteTo(tty.Stdout)
		return err
	})
}
