package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/bench"
	"github.com/syncsh/syncsh/internal/cli/doctor"
	"github.com/syncsh/syncsh/internal/cli/interrupt"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/status"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

func newBench() *cobra.Command {
	var o bench.Options
	var target targetFlags
	var args []string
	var json bool
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure throughput and latency",
		Long: `Calls one method as fast as the cluster responds, and reports calls per second
and latencies. Then verifies that the object's value increased by exactly the
amount that the acknowledged calls added. Fails if it did not, or if the cluster
no longer responds at the end.`,
		Example: `  syncsh bench --object counter --method inc --clients 64 --pipeline 16 --duration 10s`,
		Args:    cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return fromEnv(cmd.Flags(), "timeout") },
		RunE: func(cmd *cobra.Command, _ []string) error {
			conf, err := target.config(cmd)
			if err != nil {
				return err
			}
			conf.Timeout = o.Timeout
			o.Config, o.Warn = conf, func(text string) { warn(cmd, text) }
			if o.Timeout <= 0 {
				return errTimeoutFlag
			}
			values := make([]lua.LValue, len(args))
			for i, a := range args {
				if values[i], err = luatext.ParseArg(a); err != nil {
					return usage("--arg %s: %v", a, err)
				}
				if values[i] != lua.LString(a) {
					warnOfEscapes("--arg: ", a)
				}
			}
			if o.Args, err = luatext.GoValues(values); err != nil {
				return err
			}
			bar := newBar(json)
			defer bar.Clear()
			if bar != nil {
				o.Progress = func(p bench.Progress) { showBench(bar, o.Duration, p) }
			}
			return interrupt.Run(cmd.Context(), func(ctx context.Context) error {
				for _, text := range addressWarnings(ctx, conf) {
					warn(cmd, text)
				}
				report, err := bench.Run(ctx, o)
				bar.Clear()
				if errors.Is(err, bench.ErrOptions) {
					return usage("%v", err)
				}
				if report == nil {
					return asInterrupted(ctx, target.explain(err))
				}
				if json {
					return cmp.Or(err, render.PrintJSON(report))
				}
				return cmp.Or(err, report.WriteText(tty.Stdout))
			})
		},
	}
	fs := cmd.Flags()
	target.add(cmd)
	fs.StringVar(&o.Object, "object", "counter", "object to call")
	fs.StringVar(&o.Method, "method", "inc", "method to call")
	fs.StringArrayVar(&args, "arg", nil, "argument to pass to each call, parsed as in 'syncsh call'; repeatable")
	fs.IntVar(&o.Clients, "clients", bench.ClientsDefault, "number of connections")
	fs.IntVar(&o.Pipeline, "pipeline", bench.PipelineDefault, "calls in flight per connection")
	fs.BoolVar(&o.HTTP, "http", false, "use HTTP, in batches of --pipeline calls, without failover; requires a cluster without a key")
	fs.DurationVar(&o.Duration, "duration", bench.DurationDefault, "how long to run the benchmark")
	fs.DurationVar(&o.Timeout, "timeout", client.DefaultTimeout, "timeout for each call (SYNCSH_TIMEOUT)")
	fs.BoolVar(&json, "json", false, "print JSON")
	return cmd
}

// addressWarnings names the addresses that don't lead to the cluster. A client would silently
// use other nodes instead. If no node responds, the caller's own connection reports that.
func addressWarnings(ctx context.Context, conf client.Config) []string {
	if len(conf.Addrs) < 2 {
		return nil
	}
	conf.Timeout = min(conf.Timeout, probeTimeout)
	limited, cancel := context.WithTimeout(ctx, conf.Timeout)
	defer cancel()
	c, err := client.Dial(limited, conf)
	if err != nil {
		return nil
	}
	defer c.Close()
	s, err := c.NodeStatus(limited)
	if err != nil {
		return nil
	}
	return status.CheckTexts(doctor.WrongAddresses(ctx, conf, &client.Status{Cluster: s.Cluster}))
}

func showBench(bar *tty.Bar, duration time.Duration, p bench.Progress) {
	bar.Show("bench", min(float64(p.Elapsed)/float64(duration), 1), fmt.Sprintf("%d of %d s  %.0f calls/s  %s",
		int(p.Elapsed.Seconds()), int(duration.Seconds()), p.PerSecond, tty.Count(int(p.Errors), "error")))
}
