package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/syncsh/syncsh/internal/textfile"
)

// listFlags makes the list flags of cmd and its subcommands read all lines of a value. pflag reads
// only the first.
func listFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		list, ok := f.Value.(pflag.SliceValue)
		if !ok || f.Value.Type() != "stringSlice" {
			return
		}
		f.Value = lineList{f.Value, list}
		if f.DefValue == "[]" { // the help omits this default only for pflag's own types
			f.DefValue = ""
		}
	})
	for _, c := range cmd.Commands() {
		listFlags(c)
	}
}

// lineList is a list flag whose items are separated by commas, line breaks or both.
type lineList struct {
	pflag.Value
	pflag.SliceValue
}

func (l lineList) Set(text string) error {
	for _, line := range textfile.ListLines(text) {
		if err := l.Value.Set(line); err != nil {
			return err
		}
	}
	return nil
}
