package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/luafsm"
)

// version is set by the linker (-X main.version=...), or else taken from the build info.
var version string

func init() {
	if version != "" {
		return
	}
	version = "dev"
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		version = info.Main.Version
	}
}

func versionText() string {
	return fmt.Sprintf("syncsh %s, %s, %s/%s, machine version %d", version, runtime.Version(), runtime.GOOS, runtime.GOARCH, luafsm.MachineVersion)
}

func newVersion() *cobra.Command {
	var json bool
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print version information",
		Example: "  syncsh version\n  syncsh version --json",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if json {
				return printJSON(map[string]any{
					"version": version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH, "machine": luafsm.MachineVersion,
				})
			}
			_, err := fmt.Fprintln(tty.Stdout, versionText())
			return err
		},
	}
	cmd.Flags().BoolVar(&json, "json", false, "print JSON")
	return cmd
}
