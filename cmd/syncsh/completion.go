package main

import (
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell"
)

func newCompletion() *cobra.Command {
	shells := []cobra.Completion{"bash", "zsh", "fish"}
	return &cobra.Command{
		Use:   "completion bash|zsh|fish",
		Short: "Generate a shell completion script",
		Long: `Prints a script that completes commands, flags and file names. Object, method
and member names are fetched from the cluster at --connect or SYNCSH_CONNECT,
and are omitted if the cluster does not respond within 0.5 s.`,
		Example: `  source <(syncsh completion bash)                 # needs bash-completion
  syncsh completion zsh >"${fpath[1]}/_syncsh"
  syncsh completion fish >~/.config/fish/completions/syncsh.fish`,
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: shells,
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(os.Stdout, true)
			case "zsh":
				return root.GenZshCompletion(os.Stdout)
			default:
				return root.GenFishCompletion(os.Stdout, true)
			}
		},
	}
}

// completeWith connects to the cluster and calls the names function to get completions. On
// error, there are none.
func (f *clientFlags) completeWith(cmd *cobra.Command, names func(ctx context.Context, c *client.Client) []cobra.Completion) ([]cobra.Completion, cobra.ShellCompDirective) {
	const nothing = cobra.ShellCompDirectiveNoFileComp
	conf, err := f.config(cmd)
	if err != nil {
		return nil, nothing
	}
	conf.Timeout = shell.CompleteTimeout
	conf.Mode = client.Stale
	conf.Name = "syncsh completion"
	ctx, cancel := context.WithTimeout(cmd.Context(), shell.CompleteTimeout)
	defer cancel()
	c, err := client.Dial(ctx, conf)
	if err != nil {
		return nil, nothing
	}
	defer c.Close()
	return names(ctx, c), nothing
}

// completeCall completes an object name and, if the methods flag is true, a method name.
func (f *clientFlags) completeCall(methods bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) > 1 || (len(args) == 1 && !methods) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return f.completeWith(cmd, func(ctx context.Context, c *client.Client) (names []cobra.Completion) {
			d, err := c.Describe(ctx)
			if err != nil {
				return nil
			}
			if len(args) > 0 {
				o, _ := d.Object(args[0])
				for _, m := range o.Methods {
					s := signature.Of(m)
					names = append(names, described(m.Name, s.Short()+" "+s.Doc))
				}
				return names
			}
			for _, o := range d.Objects {
				names = append(names, described(o.Name, signature.Text(o.Doc)))
			}
			return names
		})
	}
}

// described returns a completion for name, with the first line of text as its description.
func described(name, text string) cobra.Completion {
	line, _, _ := strings.Cut(text, "\n")
	return cobra.CompletionWithDesc(name, tty.Clean(strings.TrimSpace(line)))
}

func (f *clientFlags) completeMember(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return f.completeWith(cmd, func(ctx context.Context, c *client.Client) (names []cobra.Completion) {
		members, err := c.Members(ctx)
		if err != nil {
			return nil
		}
		for _, m := range members {
			names = append(names, described(m.Name, m.Role+" "+m.Addr))
		}
		return names
	})
}

func completeScripts(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return []cobra.Completion{"lua"}, cobra.ShellCompDirectiveFilterFileExt
}

func completeFlag(cmd *cobra.Command, flag string, values ...cobra.Completion) {
	err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	if err != nil { // unknown flag: a programming error
		panic(err)
	}
}
