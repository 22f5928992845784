// Package watch implements syncsh watch. It prints the events of several watches as text or as JSON lines,
// and never interleaves the lines of two events.
package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// Print prints the events of all watches until ctx is done or a watch fails.
func Print(ctx context.Context, c *client.Client, all []client.WatchOptions, json bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var printing sync.Mutex
	ended := make(chan error)
	for _, o := range all {
		o.OnStart = func(index, _ uint64) {
			if o.Topic != "" && o.Resume { // the events up to index have been replayed
				index = o.From
			}
			fmt.Fprintf(tty.Stderr, "watching %s from index %d\n", luatext.WatchName(o), index)
		}
		o.OnOutage = func(why error) { fmt.Fprintf(tty.Stderr, "%v; waiting for a node to respond\n", why) }
		o.OnDelay = func(why *client.Error) {
			fmt.Fprintf(tty.Stderr, "waiting for %s:%s: %s\n", o.Object, o.Method, why.Message)
		}
		go func() { ended <- printOne(ctx, c, o, json, &printing) }()
	}
	var first error
	for range all {
		if err := <-ended; err != nil && first == nil {
			first = err
			cancel()
		}
	}
	return first
}

func printOne(ctx context.Context, c *client.Client, o client.WatchOptions, json bool, printing *sync.Mutex) error {
	started := false
	for e, err := range c.Watch(ctx, o) {
		if errors.Is(err, client.ErrOtherCluster) { // its code is denied, but no permission is missing
			return &client.Error{Code: client.CodeNotFound, Cause: err,
				Message: "the watched cluster was replaced by another, as after a restore or the restart of a node without --data; start the watch again"}
		}
		if !started && o.Method != "" && client.CodeOf(err) == client.CodeNotFound {
			return cmp.Or(suggestQuery(ctx, c, o), err)
		}
		if err != nil {
			return err
		}
		started = true
		printing.Lock()
		if json {
			err = printLines(o, e, jsonLines, render.PrintJSON)
		} else {
			err = printLines(o, e, luatext.WatchTexts, func(line any) error { _, err := fmt.Fprintln(tty.Stdout, line); return err })
		}
		printing.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// suggestQuery returns an error that suggests a name for a missing query or its object. It
// returns nil if it can't tell which is missing.
func suggestQuery(ctx context.Context, c *client.Client, o client.WatchOptions) error {
	d, err := c.Describe(ctx)
	if err != nil {
		return nil
	}
	_, err = catalog.FindMethod(&d, o.Object, o.Method)
	return err
}

func printLines[T any](o client.WatchOptions, e client.WatchEvent, of func(client.WatchOptions, client.WatchEvent) ([]T, error), print func(any) error) error {
	lines, err := of(o, e)
	for _, line := range lines {
		if err == nil {
			err = print(line)
		}
	}
	return err
}
