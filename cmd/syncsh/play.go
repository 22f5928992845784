package main

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/interrupt"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/webui/page"
	"github.com/syncsh/syncsh/internal/webui/play"
)

func newPlay() *cobra.Command {
	var addr string
	cmd := &cobra.Command{
		Use:   "play [FILE|DIR...]",
		Short: "Explore a simulated cluster in the browser",
		Long: `Runs a cluster in slow motion on a web page. Type calls and watch their messages,
power off a node, partition the network, or edit and deploy an object. The nodes
are simulated inside this process, and nothing is saved. See docs/PLAY.md.

The page opens in your browser. Its URL contains a secret, and works only on this
host.`,
		Example: `  syncsh play
  syncsh play lock queue`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completeScripts,
		RunE: func(cmd *cobra.Command, files []string) error {
			if !node.Loopback(addr) {
				return usage("--addr %s: must be a loopback address, such as 127.0.0.1:8080", addr)
			}
			project, err := readProject(files)
			if err != nil {
				return err
			}
			given := project.SelfContained()
			if len(given) == 0 {
				given = play.Default()
			}
			p, err := play.New(given, mathrand.Uint64())
			if err != nil {
				return err
			}
			defer p.Close()
			l, err := net.Listen("tcp", addr)
			if err != nil {
				return startup.Error(err)
			}
			return interrupt.Run(cmd.Context(), func(ctx context.Context) error {
				secret := rand.Text()
				at := fmt.Sprintf("http://%s/#%s", l.Addr(), secret)
				fmt.Fprintf(tty.Stdout, "%s\nPress Ctrl-C to stop.\n", at)
				defer openBrowser(at)()
				return page.Serve(ctx, l, page.Handler(page.Play, p, secret))
			})
		},
	}
	cmd.Flags().StringVar(&addr, "addr", "127.0.0.1:0", "local host:port to listen on; port 0 picks a free port")
	return cmd
}

// openBrowser opens address in a browser, if there is one, and returns a cleanup function.
// The address contains a secret, and all users can see process arguments. The browser is
// therefore given a private file that redirects to the address.
func openBrowser(address string) (clean func()) {
	none := func() {}
	opener := map[string][]string{"darwin": {"open"}, "windows": {"rundll32", "url.dll,FileProtocolHandler"}}[runtime.GOOS]
	if opener == nil && (os.Getenv("DISPLAY") != "" || os.Getenv("WAYLAND_DISPLAY") != "") {
		opener = []string{"xdg-open"}
	}
	if opener == nil {
		return none
	}
	dir, err := os.MkdirTemp("", "syncsh-play-")
	if err != nil {
		return none
	}
	clean = func() { os.RemoveAll(dir) }
	file := filepath.Join(dir, "open.html")
	text := fmt.Sprintf("<!doctype html><meta charset=utf-8><meta name=referrer content=no-referrer><meta http-equiv=refresh content=\"0; url=%s\"><title>syncsh</title>", address)
	if os.WriteFile(file, []byte(text), 0o600) != nil {
		return clean
	}
	open := exec.Command(opener[0], append(opener[1:], file)...)
	if open.Start() == nil {
		go open.Wait() // failure is harmless: the address is also printed
	}
	return clean
}
