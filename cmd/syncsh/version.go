package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/luafsm"
)

// release is the number of this release. Between releases it is that of the next one, followed
// by -dev. It is in the source so that a build needs no git tags; "make dist" reads it too.
const release = "0.20.0-dev"

// version identifies this build. A packager can override it with -X main.version=...
var version string

func init() {
	if version != "" {
		return
	}
	module := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		module = info.Main.Version
	}
	version = buildVersion(release, module)
}

// pseudoVersion matches the time and commit in the module version of an untagged commit.
var pseudoVersion = lazyregexp.New(`\d{14}-([0-9a-f]{8})`)

// buildVersion adds to a release number what Go's module version says about the source: the
// commit of a development build, and whether there were uncommitted changes.
func buildVersion(release, module string) string {
	var details []string
	if m := pseudoVersion.FindStringSubmatch(module); m != nil && strings.HasSuffix(release, "-dev") {
		details = append(details, "g"+m[1])
	}
	if strings.HasSuffix(module, "+dirty") {
		details = append(details, "dirty")
	}
	if len(details) == 0 {
		return release
	}
	return release + "+" + strings.Join(details, ".")
}

func printVersion() error {
	_, err := fmt.Fprintf(tty.Stdout, "syncsh %s, %s, %s/%s, machine version %d\n", version, runtime.Version(), runtime.GOOS, runtime.GOARCH, luafsm.MachineVersion)
	return err
}

func newVersion() *cobra.Command {
	var json bool
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print version information",
		Example: "  syncsh version",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if json {
				return render.PrintJSON(map[string]any{
					"version": version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH, "machine": luafsm.MachineVersion,
				})
			}
			return printVersion()
		},
	}
	cmd.Flags().BoolVar(&json, "json", false, "print JSON")
	return cmd
}
