package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/doctor"
	"github.com/syncsh/syncsh/internal/cli/interrupt"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/target"
	"github.com/syncsh/syncsh/internal/cli/tty"
)

func newDoctor() *cobra.Command {
	var o doctor.Options
	var cluster targetFlags
	var timeout time.Duration
	var json bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems with a cluster and this host",
		Long: `Checks this host: whether --addr is free for TCP and UDP, the open file limit,
and the speed and free space of the disk under --data. To measure the disk, it
makes up to 100 writes (2 s at most) to a temporary 1 MiB file in --data or its
nearest existing parent directory.

Then checks the cluster at --connect: whether every given address leads to it,
whether each member is reachable from here over TCP and UDP and through gossip,
whether there is a leader, clock skew, the names and expiry of certificates, and
mixed versions, architectures or durability modes. It lists the scripts that need
a deploy to get this release's rules. It does not read the data or the backups
('syncsh verify' does), and makes no HTTPS request.

The result of a check is ok, warn, fail or skip. Exits with 1 if a check failed.
Without --connect, an unreachable cluster is only a warning, and --addr is checked
too. In a cluster with a key, the check of UDP is skipped without --key-file, since a
login can't probe UDP.`,
		Example: `  syncsh doctor --addr 127.0.0.1:7400 --data ./n1
  syncsh doctor -c 127.0.0.1:7400,127.0.0.1:7401 --key-file key`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			return fromEnv(cmd.Flags(), "timeout", "addr", "data")
		},
	}
	fs := cmd.Flags()
	cluster.add(cmd)
	fs.StringVar(&o.Addr, "addr", "127.0.0.1:7400", "host:port that a node on this host will listen on (SYNCSH_ADDR)")
	fs.StringVar(&o.Data, "data", "", "data directory of a node on this host (SYNCSH_DATA)")
	fs.DurationVar(&timeout, "timeout", 3*time.Second, "timeout for each node's response (SYNCSH_TIMEOUT)")
	fs.BoolVar(&json, "json", false, "print JSON")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var err error
		if o.Client, err = cluster.config(cmd); err != nil {
			return err
		}
		if timeout <= 0 {
			return errTimeoutFlag
		}
		if err := target.CheckHostPort(o.Addr); err != nil {
			return usage("--addr %s: %v", o.Addr, err)
		}
		o.Client.Timeout, o.Client.Name = timeout, "syncsh doctor"
		if o.Expected = cluster.named; o.Expected && !fs.Changed("addr") {
			o.Addr = ""
		}
		return interrupt.Run(cmd.Context(), func(ctx context.Context) error {
			report := doctor.Run(ctx, o)
			if ctx.Err() != nil {
				return clierr.ErrInterrupted
			}
			if json {
				return exitStatus(report.OK, render.PrintJSON(report))
			}
			return exitStatus(report.OK, report.Write(tty.Stdout))
		})
	}
	return cmd
}
