package main

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// decimalFlags makes the integer flags of cmd and its subcommands ignore leading zeros. pflag
// reads such a number as octal, but the names of snapshots and backups have zero-padded indexes.
func decimalFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if strings.HasPrefix(strings.TrimPrefix(f.Value.Type(), "u"), "int") {
			f.Value = decimal{f.Value}
		}
	})
	for _, c := range cmd.Commands() {
		decimalFlags(c)
	}
}

// decimal is an integer flag that ignores leading zeros.
type decimal struct{ pflag.Value }

func (d decimal) Set(text string) error {
	leadingZeros := regexp.MustCompile(`^([-+]?)0[0_]*(\d)`)
	return d.Value.Set(leadingZeros.ReplaceAllString(text, "$1$2"))
}
