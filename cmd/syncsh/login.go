package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/interrupt"
	"github.com/syncsh/syncsh/internal/cli/target"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/textfile"
)

func newLogin() *cobra.Command {
	var forget, json bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "login [--forget [USER@HOST]]",
		Short: "Save a connection string for later commands",
		Long: `Reads a connection string (as printed by 'syncsh user add') from standard input,
tests it, and saves it in syncsh/logins under your configuration directory. Only
you can read that file.

Commands without --connect then use that cluster and user, even if a node runs
on this host; reach that node with -c 127.0.0.1:7400. The most recent login is
the default, and -c syncsh://USER@HOST selects another. SYNCSH_CONNECT and
--key-file take precedence over saved logins.`,
		Example: `  syncsh login
  syncsh login <anna.txt
  syncsh login --forget anna@10.0.0.1`,
		Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: func(*cobra.Command, []string, string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
			saved, _ := target.Logins()
			for _, l := range saved {
				names = append(names, target.LoginName(l))
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
	}
	cmd.Flags().BoolVar(&forget, "forget", false, "remove the named login, or else the most recent one")
	cmd.Flags().BoolVar(&json, "json", false, "print JSON")
	cmd.Flags().DurationVar(&timeout, "timeout", client.DefaultTimeout, "timeout for testing the connection string (SYNCSH_TIMEOUT)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return fromEnv(cmd.Flags(), "timeout") }
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change := func(ctx context.Context, _ string) (client.Target, error) { return addLogin(ctx, timeout) }
		done := "logged in as"
		switch {
		case forget && len(args) > 0 && args[0] == "": // an unset shell variable must not select the most recent login
			return usage("--forget: the name is empty")
		case forget:
			change = func(_ context.Context, who string) (client.Target, error) { return target.ForgetLogin(who) }
			done = "forgot"
		case len(args) > 0:
			return usage("login: pass the connection string on standard input, so that 'ps' does not show it")
		case timeout <= 0:
			return errTimeoutFlag
		}
		for _, variable := range []string{"SYNCSH_CONNECT", "SYNCSH_KEY_FILE"} {
			if len(args) == 0 && !forget && os.Getenv(variable) != "" {
				warn(cmd, "commands don't use the saved login by default while "+variable+" is set")
			}
		}
		return interrupt.Run(cmd.Context(), func(ctx context.Context) error {
			t, err := change(ctx, strings.Join(args, ""))
			if err != nil {
				return asInterrupted(ctx, err)
			}
			result := map[string]any{"user": t.User, "addrs": t.Addrs}
			if !forget {
				warnings := addressWarnings(ctx, loginConfig(t, timeout))
				for i, text := range warnings {
					warnings[i] = strings.ReplaceAll(text, "--connect", "the connection string")
				}
				result = withWarnings(cmd, result, warnings)
			}
			f := clientFlags{json: json}
			return f.print(result, "%s %s", done, target.LoginName(t))
		})
	}
	return cmd
}

func loginConfig(t client.Target, timeout time.Duration) client.Config {
	return client.Config{Addrs: t.Addrs, User: t.User, Secret: t.Secret, Timeout: timeout, Name: "syncsh login"}
}

func addLogin(ctx context.Context, timeout time.Duration) (client.Target, error) {
	text, err := readSecretly(ctx, "connection string: ")
	if err != nil {
		return client.Target{}, err
	}
	t, err := client.ParseTarget(text)
	if err == nil && t.Secret == "" {
		err = errors.New("expected the full connection string from 'syncsh user add': syncsh://USER:SECRET@HOST:PORT")
	}
	if err != nil {
		return t, usage("login: %v", err)
	}
	if err := target.CheckAddrs("login:", t.Addrs); err != nil {
		return t, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := dial(ctx, loginConfig(t, timeout))
	if err != nil {
		return t, err
	}
	c.Close()
	return t, target.SaveLogin(t)
}

// readSecretly reads all of standard input or, from a terminal, one line without echo.
func readSecretly(ctx context.Context, prompt string) (string, error) {
	type input struct {
		text string
		err  error
	}
	read := make(chan input, 1)
	in := int(os.Stdin.Fd())
	if !tty.Is(os.Stdin) {
		go func() {
			text, err := io.ReadAll(io.LimitReader(os.Stdin, 1<<16))
			if err == nil {
				text, err = textfile.Clean(text)
			}
			read <- input{string(text), err}
		}()
	} else {
		state, err := term.MakeRaw(in) // before the prompt, so that early keystrokes are not echoed
		if err != nil {
			return "", err
		}
		defer term.Restore(in, state)
		go func() {
			text, err := term.NewTerminal(struct {
				io.Reader
				io.Writer
			}{os.Stdin, os.Stderr}, "").ReadPassword(prompt)
			if errors.Is(err, io.EOF) { // Ctrl-C and Ctrl-D
				err = clierr.ErrInterrupted
			}
			read <- input{text, err}
		}()
	}
	select {
	case got := <-read:
		return got.text, got.err
	case <-ctx.Done():
		return "", clierr.ErrInterrupted
	}
}
