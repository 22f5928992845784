package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// A list flag keeps every item, however a file or a YAML block separates them.
func TestListFlagsReadEveryLine(t *testing.T) {
	for _, values := range [][]string{
		{"a,b,c"},
		{"a", "b,c"},
		{`"a",b`, "", "c"},
		{"a\nb\nc\n"},
		{"a,\n  b,\n  c"},
		{"\ufeffa\r\n\r\nb,c\r\n"},
		{"# peers\na\nb\n#d\n", "c"},
	} {
		for _, name := range []string{"node join", "call connect", "gateway public", "gateway allow-origin"} {
			command, flag, _ := strings.Cut(name, " ")
			cmd, _, err := newRoot().Find([]string{command})
			if err != nil {
				t.Fatal(err)
			}
			for _, value := range values {
				if err := cmd.Flags().Set(flag, value); err != nil {
					t.Fatal(err)
				}
			}
			if got := cmd.Flags().Lookup(flag).Value.(pflag.SliceValue).GetSlice(); !slices.Equal(got, []string{"a", "b", "c"}) {
				t.Errorf("%s, set to %q: got %q, want a, b and c", name, values, got)
			}
			if help := cmd.Flags().FlagUsages(); strings.Contains(help, "(default [])") {
				t.Errorf("the help of %s shows an empty default", command)
			}
		}
	}
}

func TestListVariablesHaveLines(t *testing.T) {
	t.Setenv("SYNCSH_JOIN", "a:1\nb:2\n")
	t.Setenv("SYNCSH_CONNECT", "a:1\nb:2\n")
	want := []string{"a:1", "b:2"}
	cmd, _, err := newRoot().Find([]string{"node"})
	if err != nil {
		t.Fatal(err)
	}
	if err := fromEnv(cmd.Flags()); err != nil {
		t.Fatal(err)
	}
	if got := cmd.Flags().Lookup("join").Value.(pflag.SliceValue).GetSlice(); !slices.Equal(got, want) {
		t.Errorf("SYNCSH_JOIN gives %q, want %q", got, want)
	}
	if conf, err := new(targetFlags).config(cmd); err != nil || !slices.Equal(conf.Addrs, want) {
		t.Errorf("SYNCSH_CONNECT gives %q, %v; want %q", conf.Addrs, err, want)
	}
}
