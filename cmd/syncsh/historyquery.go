package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/datadir"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/server/history"
	"github.com/syncsh/syncsh/internal/server/memory"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// aboutMoments is the help text for commands that take a point in time.
const aboutMoments = `WHEN is a log index, a time (2026-12-17T07:34:50Z, '2026-12-17 07:34', or 07:34
for today), an age (10m, 2d), or now. Times without Z or an offset are
local. Calls are timestamped by the log clock.`

const aboutPast = `The command only reads a node's data directory, so the node may keep running.
'syncsh node --history' sets how much history is retained.

The replay is verified against the node's next snapshot, if it has taken one yet.
The command warns if that snapshot is unreadable, and exits with 1 if they differ.`

// pastFlags are the flags shared by the history commands: at, blame, diff and rehearse.
type pastFlags struct {
	data   string
	json   bool
	policy *diag.Policy
}

func addPastFlags(cmd *cobra.Command) *pastFlags {
	f := &pastFlags{policy: addIgnoreFlag(cmd)}
	cmd.Flags().StringVar(&f.data, "data", "", "data directory of a node")
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return fromEnv(cmd.Flags(), "data") }
	return f
}

// The asked type holds the history that a command queries, and the command's progress bar.
type asked struct {
	*history.Past
	bar *tty.Bar
}

// spareMemory makes a command that holds a whole state collect its garbage as early as a node does. It
// may share a memory limit with a node, of which the runtime knows nothing.
var spareMemory = sync.OnceFunc(func() { memory.TuneCollector() })

// with opens the history, calls the run function, and prints any caveats about the result.
// It fails if a replay did not match a snapshot.
func (f *pastFlags) with(ctx context.Context, run func(ctx context.Context, p *asked) error) error {
	if f.data == "" {
		return usage("--data is required: specify a node's data directory")
	}
	spareMemory()
	return repl.Interruptible(ctx, func(ctx context.Context) error {
		p, err := openPast(f.data, newBar(f.json))
		if err != nil {
			return err
		}
		defer p.bar.Clear()
		err = run(ctx, p)
		p.bar.Clear()
		p.printDoubts(*f.policy)
		if errors.Is(err, context.Canceled) {
			return asInterrupted(ctx, err)
		}
		return failUnless(!p.Inexact, pastError(err))
	})
}

func openPast(data string, bar *tty.Bar) (*asked, error) {
	if err := datadir.RefuseURL(data); err != nil {
		return nil, err
	}
	p, err := history.Open(data, nil)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, usage("%v", err)
	case err != nil:
		return nil, startup.Error(err)
	case !datadir.IsFile(data + "/" + persist.IdentityFile):
		return nil, datadir.NoIdentityError(data)
	}
	if bar != nil {
		p.Progress = func(done, total uint64) {
			bar.Show("replay", float64(done)/float64(max(total, 1)), fmt.Sprintf("%d of %s", done, tty.Count(int(total), "call")))
		}
	}
	return &asked{p, bar}, nil
}

// printDoubts prints and clears the reasons why a result may be inexact.
func (p *asked) printDoubts(policy diag.Policy) {
	for _, d := range slices.Concat(policy.Unknown(), p.Doubts) {
		if !policy.Ignores(d) {
			fmt.Fprintln(tty.Stderr, "syncsh: "+d.String())
		}
	}
	p.Doubts = nil
}

// verifiedAt returns the state at index, and whether a snapshot confirms it. The check comes first, so
// that only one state is in memory at a time.
func (p *asked) verifiedAt(ctx context.Context, index uint64) (m *luafsm.Machine, verified bool, err error) {
	if verified, err = p.Check(ctx, index); err != nil {
		return nil, false, err
	}
	if m, err = p.At(ctx, index); err != nil { // the check has probably warned of the same cause
		p.Doubts = slices.DeleteFunc(p.Doubts, func(d diag.Diagnostic) bool { return strings.Contains(d.Text, err.Error()) })
	}
	return m, verified, err
}

func pastError(err error) error {
	if _, ok := errors.AsType[*history.MissingError](err); ok {
		return usage("%v", err)
	}
	return err
}

// moment resolves a point in time to a log index.
func (p *asked) moment(text string) (uint64, error) {
	index, _, err := p.momentAndTime(text)
	return index, err
}

// momentAndTime is like moment. If text is a time or an age, it also returns that time in Unix
// milliseconds, and otherwise 0.
func (p *asked) momentAndTime(text string) (index uint64, ms int64, err error) {
	last, _ := p.Last()
	if text == "now" {
		index, err = p.now()
		return index, 0, err
	}
	if index, err := strconv.ParseUint(text, 10, 64); err == nil {
		if index > last {
			return 0, 0, usage("index %d does not exist yet: the log ends at %d", index, last)
		}
		return index, 0, nil
	}
	now := time.Now()
	at, err := parseTime(text, now)
	if errors.Is(err, errNoTime) {
		return 0, 0, usage("invalid time %q: expected a log index, a timestamp (2026-12-17T07:34:50Z or '2026-12-17 07:34'), an age (10m) or now", text)
	}
	if err != nil {
		return 0, 0, usage("%v", err)
	}
	if at.After(now.Add(time.Minute)) { // the leaders' clocks may be ahead of ours
		return 0, 0, usage("%s is in the future; the current time is %s", text, now.Format("2006-01-02T15:04:05Z07:00"))
	}
	index, err = p.IndexAt(at.UnixMilli())
	if err == nil && !p.HasAfter(index) {
		_, err = p.now() // lost entries may precede that time too
	}
	return index, at.UnixMilli(), pastError(err)
}

// now returns the last index of the log. It fails if later entries are lost, because an old
// state would pass for the current one.
func (p *asked) now() (uint64, error) {
	last, _ := p.Last()
	torn, err := p.CheckEnd()
	if err != nil {
		return 0, fmt.Errorf("the end of the log is unreadable, so the latest state is unknown: %w; use another node's directory, or specify an index up to %d", err, last)
	}
	datadir.NoteTorn(torn) // not a doubt, because a running node may be in the middle of the write
	return last, nil
}
