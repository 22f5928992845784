package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

func newCheck() *cobra.Command {
	var json bool
	cmd := &cobra.Command{
		Use:   "check [FILE|DIR...]",
		Short: "Check scripts without a cluster",
		Long: `Runs the same static checks as a deploy: file names, encoding, syntax and the
static rules. Prints each finding as 'file:line:col: message', and exits with 1
if there are any.

Invalid annotations (such as a malformed ---@param) and escapes that Lua 5.1 lacks
(\x, \u, \z) are only warnings. However, a strict object with invalid annotations
fails to deploy.

If a script uses objects from other scripts, list those scripts too. Given a
directory (default: the current one), checks the scripts in it that define objects.`,
		Example: `  syncsh check
  syncsh check counter.lua
  syncsh check orders.lua kv.lua
  syncsh check --json *.lua`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completeScripts,
		RunE: func(_ *cobra.Command, files []string) error {
			given, _, err := readProject(orCurrentDir(files))
			if err != nil {
				return err
			}
			findings, warnings := append(lint.Check(given, nil), lint.MissingModules(given)...), append(lint.Annotations(given), lint.Escapes(given)...)
			if json {
				out := make([]map[string]any, 0, len(findings)+len(warnings))
				for i, f := range slices.Concat(findings, warnings) {
					out = append(out, map[string]any{"file": f.File, "line": f.Line, "col": f.Col, "text": f.Text})
					if i >= len(findings) {
						out[i]["warning"] = true
					}
				}
				return failUnless(len(findings) == 0, printJSON(out))
			}
			for _, f := range warnings {
				f.Text = "warning: " + f.Text
				fmt.Fprintln(tty.Stdout, findingText(f))
			}
			for _, f := range findings {
				fmt.Fprintln(tty.Stdout, findingText(f)+libraryHint(f))
			}
			clientHint(slices.DeleteFunc(given, func(s command.Script) bool {
				return !slices.ContainsFunc(findings, func(f luafsm.Finding) bool { return f.File == s.Name })
			}))
			return failUnless(len(findings) == 0, nil)
		},
	}
	cmd.Flags().BoolVar(&json, "json", false, "print JSON")
	return cmd
}

func findingText(f luafsm.Finding) string {
	return fmt.Sprintf("%s:%d:%d: %s", f.File, f.Line, f.Col, f.Text)
}

// clientHint prints a hint for each rejected script that looks like a client script or a
// spec. It was checked as an object script, so the errors alone would be confusing.
func clientHint(refused []command.Script) {
	for _, s := range refused {
		if !deploy.IsClient(s.Source) || lint.IsModule(s) {
			continue
		}
		if w, err := deploy.WordsOf(s.Source); err == nil && w.Calls["test"] {
			fmt.Fprintln(tty.Stderr, s.Name+" defines no object: if it is a spec, use 'syncsh test'")
		} else {
			fmt.Fprintln(tty.Stderr, s.Name+" defines no object: if it is a client script, use 'syncsh run'")
		}
	}
}

// libraryHint returns a hint if f reports an unknown name that a library script defines.
func libraryHint(f luafsm.Finding) string {
	name, ok := strings.CutPrefix(f.Text, "unknown name '")
	name = strings.TrimSuffix(name, "'")
	if _, found := scripts.Get(name + ".lua"); !ok || !found {
		return ""
	}
	return fmt.Sprintf("; if you mean the built-in object, include it: syncsh check %s %s", name, f.File)
}

func orCurrentDir(paths []string) []string {
	if len(paths) == 0 {
		return []string{"."}
	}
	return paths
}

// readProject returns the scripts in the given files and directories, and their paths.
func readProject(paths []string) (given []command.Script, files []string, err error) {
	if files, err = deploy.Expand(paths); err == nil {
		given, err = deploy.ReadScripts(files)
	}
	return given, files, err
}
