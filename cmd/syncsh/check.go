package main

import (
	"fmt"
	"io"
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
		Long: `Does what a deploy to a new cluster would: checks file names, encoding, syntax
and the static rules, loads the scripts and runs each init. Prints each finding as
'file:line:col: message', and exits with 1 if there are any. It has no state to run
migrate on: use 'syncsh deploy --dry-run' or 'syncsh rehearse' for that. It searches
the other methods for common mistakes, but only 'syncsh test' runs them.

Invalid annotations (such as a malformed ---@param) and escapes that Lua 5.1 lacks
(\x, \u, \z) are only warnings, except for the annotations of a strict object. So
is exceeding a limit that a cluster may have raised, and a method that returns more
results than it declares with ---@return.

If a script uses objects from other scripts, list those scripts too. Given a
directory (default: the current one), checks the scripts in it that define objects,
and their modules. Of its other Lua files, and of the specs in and below it, it
checks only the syntax, and names them. It checks nothing else in subdirectories,
except for required modules, and names those that have other Lua files. These notes
go to standard error, even with --json. In the JSON, a warning has
"warning": true.`,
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
			findings, warnings := deploy.Check(given)
			unparsed, err := checkOthers(orCurrentDir(files), given)
			if err != nil {
				return err
			}
			findings = append(findings, unparsed...)
			writeUnchecked(given, warnings)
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
			writeWarnings(tty.Stdout, warnings)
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

// writeUnchecked names the code of the scripts that a check does not cover.
func writeUnchecked(given []command.Script, warnings []luafsm.Finding) {
	for _, note := range lint.Unchecked(given) {
		fmt.Fprintln(tty.Stderr, note)
	}
	own := slices.DeleteFunc(slices.Clone(given), func(s command.Script) bool { return slices.Contains(scripts.All(), s) })
	if objects := lint.Migrating(own, warnings); len(objects) > 0 {
		fmt.Fprintln(tty.Stderr, "not run: migrate of "+strings.Join(objects, ", ")+"; 'syncsh deploy --dry-run' and 'syncsh rehearse' run it on the cluster's state")
	}
}

// checkOthers returns the syntax errors in the Lua files that a check of directories leaves
// out, and names the files that have none and what it did not look at.
func checkOthers(paths []string, checked []command.Script) (findings []luafsm.Finding, err error) {
	others, err := deploy.Others(paths, checked)
	if err != nil {
		return nil, err
	}
	specs, err := deploy.Specs(paths)
	findings = slices.Concat(checkSyntax(others, "files that seem to define no object"), checkSyntax(specs, "specs, which 'syncsh test' runs"))
	if skipped := deploy.Skipped(paths, checked); len(skipped) > 0 {
		fmt.Fprintln(tty.Stderr, "not checked: "+strings.Join(skipped, ", ")+"; to check them, pass them as arguments")
	}
	return findings, err
}

// checkSyntax returns the syntax errors in files, and names those that have none.
func checkSyntax(files []command.Script, what string) (findings []luafsm.Finding) {
	var parsed []string
	for _, s := range files {
		_, err := deploy.WordsOf(s.Source) // unlike Parse, it doesn't apply the limits of replicated code
		if _, f := luafsm.Parse(s); f != nil && err != nil {
			findings = append(findings, *f)
		} else {
			parsed = append(parsed, s.Name)
		}
	}
	if len(parsed) > 0 {
		fmt.Fprintln(tty.Stderr, "checked only the syntax of "+what+": "+strings.Join(parsed, ", "))
	}
	return findings
}

func writeWarnings(w io.Writer, warnings []luafsm.Finding) {
	for _, f := range warnings {
		f.Text = "warning: " + f.Text
		fmt.Fprintln(w, findingText(f))
	}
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

// libraryHint returns a hint if f reports an unknown name that a built-in script defines.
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

// shadowedScripts returns a warning for each argument that names a built-in script, if the command
// takes scripts and a file was probably meant.
func shadowedScripts(cmd *cobra.Command, args []string) []string {
	takesScripts := !cmd.HasParent() || cmd.Parent() == cmd.Root() && slices.Contains(strings.Fields("check deploy dev node play rehearse test"), cmd.Name())
	if !takesScripts || flagValue(cmd, "previous") == "true" {
		return nil
	}
	return deploy.Shadowed(args)
}

// readProject returns the scripts in the given files and directories, and their paths.
func readProject(paths []string) (given []command.Script, files []string, err error) {
	if files, err = deploy.Expand(paths); err == nil {
		given, err = deploy.ReadScripts(files)
	}
	return given, files, err
}

// readForPrompt is like readProject, but also names the object scripts that it leaves out of
// the directories. It doesn't name client scripts and modules, which nobody expects to run.
func readForPrompt(cmd *cobra.Command, paths []string) (given []command.Script, files []string, err error) {
	if given, files, err = readProject(paths); err != nil {
		return nil, nil, err
	}
	if omitted := deploy.Omitted(paths, given); len(omitted) > 0 {
		warn(cmd, deploy.OmittedText(omitted))
	}
	return given, files, nil
}
