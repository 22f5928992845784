package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// LocalNode accepts a boolean only for the options in its list _SWITCHES, so both SDKs must list exactly the
// boolean flags of syncsh node.
func TestSDKsKnowTheSwitchesOfANode(t *testing.T) {
	var want []string
	newNode().Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" && f.Name != "supervised" { // LocalNode always passes that one
			want = append(want, f.Name)
		}
	})
	for _, file := range []string{"python/syncsh/_runtime/localnode.py", "typescript/src/localnode.ts"} {
		source, err := os.ReadFile("../../sdk/" + file)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		list := regexp.MustCompile(`_SWITCHES = .*`).FindString(string(source))
		for _, option := range regexp.MustCompile(`"(\w+)"`).FindAllStringSubmatch(list, -1) {
			words := regexp.MustCompile(`[A-Z]`).ReplaceAllString(option[1], "_$0")
			got = append(got, strings.ToLower(strings.ReplaceAll(words, "_", "-")))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s lists %q, want %q", file, got, want)
		}
	}
}

func TestHelpListsSwitchesByName(t *testing.T) {
	for _, args := range [][]string{{"call", "--help"}, {"help", "call"}} {
		var help strings.Builder
		root := newRoot()
		root.SetOut(&help)
		root.SetArgs(args)
		if err := root.Execute(); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"--json  ", "--help  "} {
			if !strings.Contains(help.String(), want) {
				t.Errorf("syncsh %s printed no %q:\n%s", strings.Join(args, " "), want, &help)
			}
		}
	}
}
