package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
)

// rerunOf returns the Rerun for a command that was given these paths. It repeats the flags, because a
// deploy without its --connect or --dry-run would do something else.
func rerunOf(cmd *cobra.Command, paths []string) deploy.Rerun {
	return func(scripts []string) string {
		words := []string{cmd.CommandPath()}
		cmd.Flags().Visit(func(f *pflag.Flag) { words = append(words, flagWords(f)...) })
		for _, path := range slices.Concat(scripts, paths) {
			words = append(words, command.ShellWord(path))
		}
		return strings.Join(words, " ")
	}
}

// flagWords returns the shell words that set a flag to its value.
func flagWords(f *pflag.Flag) (words []string) {
	values := []string{f.Value.String()}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		values = list.GetSlice()
	}
	for _, value := range values {
		if f.Value.Type() == "bool" && value == "true" {
			words = append(words, "--"+f.Name)
		} else {
			words = append(words, "--"+f.Name+"="+command.ShellWord(value))
		}
	}
	return words
}
