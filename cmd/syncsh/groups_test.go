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
		// The help lists every command under a group heading, except for completion, version and
		// help, which cobra puts under "Additional Commands".
		`\nAdditional Commands:\n  completion .*\n  version .*\n  help .*\n\n`,
	} {
		if !regexp.MustCompile(want).MatchString(help.String()) {
			t.Errorf("help does not match %s:\n%s", want, &help)
		}
	}
}
