package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// plainSwitchesInHelp applies plainSwitches to the help of root and its subcommands.
func plainSwitchesInHelp(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		plainSwitches(cmd.Flags())
		help(cmd, args)
	})
}

// plainSwitches makes the usage of flags list a boolean flag by its name alone. pflag would append
// "[=true|false]" to each, which pushes all descriptions to the right.
func plainSwitches(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = struct{ pflag.Value }{f.Value} // hides IsBoolFlag
		}
	})
}
