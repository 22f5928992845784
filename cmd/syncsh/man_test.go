package main

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

var manDir = flag.String("man", "", "write the man pages into this directory")

// Every command must have a man page, which must include the command's examples. "make man" also
// uses this test to generate the pages.
func TestManPages(t *testing.T) {
	dir := cmp.Or(*manDir, t.TempDir())
	root := newRoot()
	root.DisableAutoGenTag = true
	prepareManText(root)
	if err := doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "syncsh " + version, Manual: "syncsh"}, dir); err != nil {
		t.Fatal(err)
	}
	var checkPages func(cmd *cobra.Command)
	checkPages = func(cmd *cobra.Command) {
		name := strings.ReplaceAll(cmd.CommandPath(), " ", "-") + ".1"
		page, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || (cmd.Example != "" && !strings.Contains(string(page), ".SH EXAMPLE")) {
			t.Errorf("%s: %v, %d bytes", name, err, len(page))
		}
		for _, c := range cmd.Commands() {
			checkPages(c)
		}
	}
	// Walk a fresh command tree, because the man page generator has added help commands to root,
	// and those have no page.
	checkPages(newRoot())
	if page, _ := os.ReadFile(filepath.Join(dir, "syncsh.1")); !strings.Contains(string(page), ".EX\n  0   ") {
		t.Errorf("the table of exit codes is not preformatted:\n%s", page)
	}
}

var indentedBlock = regexp.MustCompile(`(?m)(^  .*\n?)+`)

// prepareManText adapts help texts to the man page generator, which reads them as Markdown
// and would reflow their tables and lists.
func prepareManText(cmd *cobra.Command) {
	cmd.Long = indentedBlock.ReplaceAllString(cmd.Long, "```\n$0\n```\n")
	if f := cmd.Flags().Lookup("name"); f != nil && f.DefValue != "" {
		// The real default is this machine's host name, which must not appear in the man page.
		f.DefValue = "HOSTNAME"
	}
	for _, c := range cmd.Commands() {
		prepareManText(c)
	}
}

// Every command whose output a program might read has --json.
func TestJSONEverywhere(t *testing.T) {
	exempt := map[string]string{
		"syncsh node":        "logs, with --log-format json",
		"syncsh web":         "answers in JSON, over HTTP",
		"syncsh gateway":     "responds in JSON, over HTTP",
		"syncsh completion":  "prints a script",
		"syncsh play":        "is for people",
		"syncsh generate":    "has subcommands only",
		"syncsh generate go": "prints source code",
		"syncsh generate py": "prints source code",
		"syncsh generate ts": "prints source code",
		"syncsh log":         "has subcommands only",
		"syncsh member":      "has subcommands only",
		"syncsh user":        "has subcommands only",
	}
	var look func(cmd *cobra.Command)
	look = func(cmd *cobra.Command) {
		has := cmd.Flags().Lookup("json") != nil
		if _, none := exempt[cmd.CommandPath()]; has == none {
			t.Errorf("%s: --json %v", cmd.CommandPath(), has)
		}
		for _, c := range cmd.Commands() {
			look(c)
		}
	}
	look(newRoot())
}
