package top

import (
	"context"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/sleep"
)

// answerTimeout is how long Live waits for a response before it shows an error.
const answerTimeout = 5 * time.Second

// Once fetches the status twice, with the given interval in between, and returns the view.
func Once(ctx context.Context, s Source, interval time.Duration) (*View, error) {
	before, err := s.StatusWithCalls(ctx)
	if err != nil {
		return nil, err
	}
	if !sleep.For(ctx, interval) {
		return nil, ctx.Err()
	}
	now, err := s.StatusWithCalls(ctx)
	if err != nil {
		return nil, err
	}
	return New(before, now), nil
}

// Live keeps a view on screen until ctx is done or the user quits. After each response, it
// waits for the given interval before sending the next request.
func Live(ctx context.Context, s Source, screen *tty.Screen, interval time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer)
	go func() {
		defer screen.CloseOnPanic()
		for ctx.Err() == nil {
			limited, cancel := context.WithTimeout(ctx, answerTimeout)
			status, err := s.StatusWithCalls(limited)
			cancel()
			select {
			case answers <- answer{status, err}:
			case <-ctx.Done():
			}
			sleep.For(ctx, interval)
		}
	}()
	shown := display{screen: screen, keys: screen.Keys()}
	for {
		if err := shown.draw(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case key, ok := <-shown.keys:
			quits := key == 'q' || key == 'Q' || key == tty.CtrlC || key == tty.CtrlD
			if !ok || quits {
				return nil
			}
		case <-screen.Resized():
		case a := <-answers:
			shown.take(a)
		}
	}
}

type answer struct {
	status *client.Status
	err    error
}

type display struct {
	screen *tty.Screen
	keys   <-chan byte
	before *client.Status
	view   *View
	err    error
}

func (d *display) take(a answer) {
	d.err = a.err
	if a.err == nil {
		d.view = New(d.before, a.status)
		d.before = a.status
	}
}

func (d *display) draw() error {
	width, height := d.screen.Size()
	l := Layout{Width: width, Height: height, Colours: tty.Colours(), Footer: "q to quit"}
	if d.err != nil {
		l.Error = d.err.Error()
	}
	if d.view == nil {
		text := "waiting for the nodes"
		if d.err != nil {
			text = "no response: " + l.Error
		}
		return d.screen.Draw([]string{tty.Cut(tty.Clean(text), width)})
	}
	return d.screen.Draw(d.view.Lines(l))
}
