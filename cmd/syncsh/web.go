package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/node"
	"github.com/syncsh/syncsh/internal/page"
	"github.com/syncsh/syncsh/internal/tty"
	"github.com/syncsh/syncsh/internal/web"
)

func newWeb() *cobra.Command {
	var addr string
	f := &clientFlags{timeout: client.DefaultTimeout}
	cmd := &cobra.Command{
		Use:   "web",
		Short: "Show the cluster in the browser, and let programs call it over HTTP, as you",
		Long: `Prints two addresses on this machine, and answers there until Ctrl-C, with your
login. It goes on at another node when one is lost.

The first is a console for the browser: the nodes, calls a second with their
latencies, the objects with their state and source, and a prompt.

The second is for programs that have neither a login nor the node's certificate:
the requests of docs/HTTP.md.

Both addresses have a secret, a new one in each run. Anyone who knows it may do what your
login allows; nobody else gets an answer.`,
		Example: `  syncsh web
  syncsh web --addr 127.0.0.1:8080 -c syncsh://anna@10.0.0.1
  curl -u :SECRET http://127.0.0.1:7480/v1/status`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			f.conf, err = f.config(cmd)
			return err
		},
	}
	f.targetFlags.add(cmd)
	cmd.Flags().StringVar(&addr, "addr", "127.0.0.1:7480", "host:port of this machine to listen on; port 0: any")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !node.Loopback(addr) {
			return usage("--addr %s: want a loopback address, such as 127.0.0.1:7480: other machines would call the cluster as you. "+
				"Nodes serve them over HTTPS, with 'syncsh node --cert'", addr)
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			l, err := net.Listen("tcp", addr)
			if err != nil {
				return startError(err)
			}
			s := web.OfClient(c, nil)
			s.Build = version
			console, secret := page.NewConsole(c), rand.Text()
			defer console.Close()
			s.Page, s.Secret = page.Handler(page.Running, console, secret), secret
			defer context.AfterFunc(ctx, s.Close)()
			who := "you"
			if f.conf.KeyFile != "" {
				who = "an administrator"
			}
			fmt.Fprintf(tty.Stdout, "page:     http://%s/#%s\nprograms: http://:%s@%s\n", l.Addr(), secret, secret, l.Addr())
			fmt.Fprintf(tty.Stdout, "Both act as %s. Ctrl-C ends it.\n", cmp.Or(f.conf.User, who))
			if err := s.Serve(l); ctx.Err() == nil {
				return err
			}
			return nil
		})
	}
	return cmd
}
