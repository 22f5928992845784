package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/top"
	"github.com/syncsh/syncsh/internal/cli/tty"
)

// topIntervalMin keeps polling from putting significant load on the cluster.
const topIntervalMin = 100 * time.Millisecond

func newTop() *cobra.Command {
	var interval time.Duration
	var once bool
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Monitor nodes and calls live",
		Long: `Shows each node's role, term, applied index, lag and health; call rates, errors
and latency by node and by method; the rate and CPU time of timers' calls; the
slowest calls of the last minute; and the most recent failures. Press q or Ctrl-C
to quit.

With --once or --json, or without a terminal, prints a single sample that covers
one interval. docs/MONITORING.md explains each column.`,
		Example: `  syncsh top
  syncsh top --json --interval 10s`,
		Args: cobra.NoArgs,
	}
	f := addClientFlags(cmd, connectionOnly)
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "refresh interval")
	cmd.Flags().BoolVar(&once, "once", false, "print one sample and exit")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if interval < topIntervalMin {
			return usage("--interval %v: must be at least %v", interval, topIntervalMin)
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			wantsLive := !once && !f.json
			if wantsLive && tty.Is(os.Stdin) && tty.Is(os.Stdout) && os.Getenv("TERM") != "dumb" {
				return topLive(ctx, c, interval)
			}
			v, err := top.Once(ctx, c, interval)
			if ctx.Err() != nil {
				return clierr.ErrInterrupted
			}
			if err != nil {
				return err
			}
			if f.json {
				return render.PrintJSON(v)
			}
			for _, line := range v.Lines(top.Layout{Colours: tty.Is(os.Stdout) && tty.Colours()}) {
				fmt.Fprintln(tty.Stdout, line)
			}
			return nil
		})
	}
	return cmd
}

// topLive runs the full-screen display. It restores the terminal when ctx is done, which
// includes termination by a signal.
func topLive(ctx context.Context, c *client.Client, interval time.Duration) error {
	screen, err := tty.OpenScreen(os.Stdin, os.Stdout)
	if err != nil {
		return err
	}
	defer screen.Close()
	return top.Live(ctx, c, screen, interval)
}
