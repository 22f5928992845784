package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestHelpIsGroupedByTask(t *testing.T) {
	root := newRoot()
	var help strings.Builder
	root.SetOut(&help)
	root.SetArgs([]string{"--help"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`(?s)\nUse objects:\n  repl .*\nRun a cluster:\n  node .*\nExplore history:\n`,
		// Every command must be listed under a group heading, except for the three commands
		// "completion", "version" and "help". Cobra lists those under "Additional Commands".
		`\nAdditional Commands:\n  completion .*\n  version .*\n  help .*\n\n`,
	} {
		if !regexp.MustCompile(want).MatchString(help.String()) {
			t.Errorf("help does not match %s:\n%s", want, &help)
		}
	}
}
