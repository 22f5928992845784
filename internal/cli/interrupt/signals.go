package interrupt

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/syncsh/syncsh/internal/cli/clierr"
)

// exitSignalled is added to a signal's number to form the conventional exit code.
const exitSignalled = 128

// EndSignals returns the termination signals to handle. Their default action would leave
// the terminal in raw mode and a development cluster's directories on disk.
func EndSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGTERM, syscall.SIGHUP}
	// Do not handle signals that are being ignored, such as SIGHUP under nohup.
	return slices.DeleteFunc(signals, signal.Ignored)
}

// forceDelay is the time left for a clean shutdown after a second signal. Signals often
// come in pairs: timeout(1) sends two, and so does a closing terminal.
const forceDelay = 300 * time.Millisecond

// toolRuns is set while an editor or pager is running. That program then handles Ctrl-C.
var toolRuns atomic.Bool

// LeaveToTool leaves Ctrl-C to an editor or pager, until takeBack is called.
func LeaveToTool() (takeBack func()) {
	toolRuns.Store(true)
	return func() { toolRuns.Store(false) }
}

// temporary holds the directories that a forced exit must delete.
var temporary sync.Map

// DeleteOnForcedExit makes Run delete a directory before it exits the process.
func DeleteOnForcedExit(dir string) { temporary.Store(dir, nil) }

// Run calls f with a context that is cancelled by Ctrl-C, SIGTERM or SIGHUP. If
// SIGTERM or SIGHUP interrupts f, the error carries the signal's exit code. If f does not
// return, a second signal restores the terminal and exits the process.
func Run(ctx context.Context, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, append(EndSignals(), os.Interrupt)...)
	restore := saveTerminal()
	var got os.Signal
	returned, watched := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(watched)
		var force <-chan time.Time
		for {
			select {
			case s := <-signals:
				if s == os.Interrupt && toolRuns.Load() {
					continue
				}
				if got != nil && force == nil {
					force = time.After(forceDelay)
				}
				got = s
				cancel()
			case <-force:
				restore()
				temporary.Range(func(dir, _ any) bool { os.RemoveAll(dir.(string)); return true })
				os.Exit(Exit(got).Code)
			case <-returned:
				return
			}
		}
	}()
	err := f(ctx)
	signal.Stop(signals)
	close(returned)
	<-watched
	if got != nil && got != os.Interrupt && errors.Is(err, clierr.ErrInterrupted) {
		return errors.Join(Exit(got), err)
	}
	return err
}

// CleanUpOnSignal makes Ctrl-C, SIGTERM and SIGHUP call cleanUp before they end the process, until stop is called.
// It is for work that can't be cancelled.
func CleanUpOnSignal(cleanUp func()) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, append(EndSignals(), os.Interrupt)...)
	go func() {
		if s, ok := <-signals; ok {
			cleanUp()
			os.Exit(Exit(s).Code)
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}

// saveTerminal returns a function that restores the current terminal mode. The function
// does nothing if standard input is not a terminal.
func saveTerminal() (restore func()) {
	fd := int(os.Stdin.Fd())
	state, err := term.GetState(fd)
	return func() {
		if err == nil && inForeground(fd) {
			_ = term.Restore(fd, state)
		}
	}
}

// Exit returns the error that ends a command with the exit code of a signal.
func Exit(s os.Signal) *clierr.ExitError {
	return &clierr.ExitError{Code: exitSignalled + int(s.(syscall.Signal))}
}
