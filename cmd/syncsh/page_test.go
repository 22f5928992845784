package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var updatePage = flag.Bool("update-page", false, "write the reference in docs/COMMANDS.md")

// The reference in docs/COMMANDS.md says what the commands' help says. "make docs" also uses this
// test to write it.
func TestCommandsPageIsFresh(t *testing.T) {
	const page, marker = "../../docs/COMMANDS.md", "<!-- The rest is written by make docs, from the commands' help. -->\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	prose, _, _ := strings.Cut(string(text), marker)
	want := prose + marker + commandReference(newRoot())
	if *updatePage {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Error("docs/COMMANDS.md is out of date; run make docs")
	}
}

// sharedFlags are flags that many commands have. The reference explains them once.
var sharedFlags = []string{"connect", "key-file", "timeout", "read", "stale", "max-staleness", "as", "json"}

// commandReference returns an index of the commands, and then the help of each, as Markdown.
func commandReference(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString("\n## Index\n")
	group := ""
	for _, cmd := range root.Commands() {
		if cmd.GroupID != group {
			group = cmd.GroupID
			fmt.Fprintf(&b, "\n**%s**\n\n", cmp.Or(group, "Other"))
		}
		fmt.Fprintf(&b, "- [`%s`](#syncsh-%[1]s): %s\n", cmd.Name(), cmd.Short)
	}

	call, _, _ := root.Find([]string{"call"})
	shared := pflag.NewFlagSet("shared", pflag.ContinueOnError)
	for _, name := range sharedFlags {
		shared.AddFlag(call.Flags().Lookup(name))
	}
	fmt.Fprintf(&b, "\n## Shared flags\n\n```text\n%s```\n", shared.FlagUsages())

	writeHelp(&b, root, shared)
	return b.String()
}

// writeHelp writes a section for cmd and for each of its subcommands.
func writeHelp(b *strings.Builder, cmd *cobra.Command, shared *pflag.FlagSet) {
	own := pflag.NewFlagSet("own", pflag.ContinueOnError)
	var common []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "name" && f.DefValue == hostName() {
			f.DefValue = "HOSTNAME" // the page must not depend on where it was written
		}
		switch same := shared.Lookup(f.Name); {
		case f.Hidden:
		case same != nil && same.Usage == f.Usage && same.DefValue == f.DefValue:
			common = append(common, "`--"+f.Name+"`")
		default:
			own.AddFlag(f)
		}
	})

	parts := []string{cmd.UseLine(), cmp.Or(cmd.Long, cmd.Short)}
	if cmd.Example != "" {
		parts = append(parts, "Examples:\n"+cmd.Example)
	}
	if own.HasFlags() {
		parts = append(parts, "Flags:\n"+strings.TrimSuffix(own.FlagUsages(), "\n"))
	}
	fmt.Fprintf(b, "\n## %s\n\n```text\n%s\n```\n", cmd.CommandPath(), strings.Join(parts, "\n\n"))
	if len(common) > 0 {
		fmt.Fprintf(b, "\n[Shared flags](#shared-flags): %s.\n", strings.Join(common, ", "))
	}
	for _, sub := range cmd.Commands() {
		writeHelp(b, sub, shared)
	}
}
