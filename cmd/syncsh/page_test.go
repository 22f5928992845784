package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var updatePage = flag.Bool("update-page", false, "write the reference in docs/reference/COMMANDS.md")

// The reference in docs/reference/COMMANDS.md says what the commands' help says. "make docs" also uses this
// test to write it.
func TestCommandsPageIsFresh(t *testing.T) {
	const page, marker = "../../docs/reference/COMMANDS.md", "<!-- The rest is written by make docs, from the commands' help. -->\n"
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
		t.Error("docs/reference/COMMANDS.md is out of date; run make docs")
	}
}

// unrelatedFlags is the title of the group whose flags a command lists one by one.
const unrelatedFlags = "Others"

// sharedFlags are the flags that many commands have. The reference explains each group once.
var sharedFlags = []struct {
	title string
	flags []string
}{
	{"Connection", []string{"connect", "key-file", "timeout"}},
	{"Reads", []string{"read", "stale", "max-staleness"}},
	{unrelatedFlags, []string{"as", "ignore", "json"}},
}

// sharedNotes are the paragraphs that the help of several commands has. The reference prints them once.
var sharedNotes = []struct{ title, text string }{
	{"Times", aboutMoments},
	{"Replays", aboutPast},
	{"Inspecting", besideNode},
	{"Generating", strings.TrimSpace(fromFiles)},
	{"Classes", aboutClasses},
}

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
	b.WriteString("\n## Shared flags and notes\n")
	for _, group := range sharedFlags {
		flags := pflag.NewFlagSet(group.title, pflag.ContinueOnError)
		for _, name := range group.flags {
			flags.AddFlag(call.Flags().Lookup(name))
		}
		shared.AddFlagSet(flags)
		plainSwitches(flags)
		fmt.Fprintf(&b, "\n### %s\n\n```text\n%s```\n", group.title, flags.FlagUsages())
	}
	for _, note := range sharedNotes {
		fmt.Fprintf(&b, "\n### %s\n\n```text\n%s\n```\n", note.title, note.text)
	}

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
			common = append(common, f.Name)
		default:
			own.AddFlag(f)
		}
	})

	links := flagLinks(common)
	description := cmp.Or(cmd.Long, cmd.Short)
	description = strings.TrimSuffix(description, aboutExitCodes) // the page has a fuller table
	for _, note := range sharedNotes {
		if before, after, found := strings.Cut(description, "\n\n"+note.text); found {
			description = before + after
			links = append(links, sectionLink(strings.ToLower(note.title), note.title))
		}
	}

	parts := []string{strings.TrimSuffix(cmd.UseLine(), " [flags]"), description}
	if hasOwnExamples(cmd) {
		parts = append(parts, "Examples:\n"+cmd.Example)
	}
	if own.HasFlags() {
		plainSwitches(own)
		parts = append(parts, "Flags:\n"+strings.TrimSuffix(own.FlagUsages(), "\n"))
	}
	fmt.Fprintf(b, "\n## %s\n\n```text\n%s\n```\n", cmd.CommandPath(), strings.Join(parts, "\n\n"))
	if len(links) > 0 {
		fmt.Fprintf(b, "\nShared: %s.\n", strings.Join(links, ", "))
	}
	for _, sub := range cmd.Commands() {
		writeHelp(b, sub, shared)
	}
}

// hasOwnExamples reports whether a command's examples show more than its name. The examples of a command that
// only groups others are left to the sections of its subcommands.
func hasOwnExamples(cmd *cobra.Command) bool {
	isGroup := cmd.HasSubCommands() && !cmd.HasAvailableFlags()
	return !isGroup && strings.TrimSpace(cmd.Example) != cmd.CommandPath()
}

// flagLinks returns a link for each group whose flags are all among names, and for each other flag.
func flagLinks(names []string) (links []string) {
	for _, group := range sharedFlags {
		var single []string
		for _, name := range group.flags {
			if slices.Contains(names, name) {
				single = append(single, sectionLink("`--"+name+"`", group.title))
			}
		}
		if len(single) == len(group.flags) && group.title != unrelatedFlags {
			links = append(links, sectionLink(strings.ToLower(group.title), group.title))
		} else {
			links = append(links, single...)
		}
	}
	return links
}

func sectionLink(text, title string) string {
	return fmt.Sprintf("[%s](#%s)", text, strings.ToLower(title))
}
