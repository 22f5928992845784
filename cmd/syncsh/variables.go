package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

const variablePrefix = "SYNCSH_"

// variableOf returns the environment variable that can set a flag.
func variableOf(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// knownVariables lists the variables that any command reads, without their prefix.
func knownVariables(root *cobra.Command) []string {
	known := []string{"CONNECT", "TIMEOUT"}
	if node, _, err := root.Find([]string{"node"}); err == nil {
		node.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Name != "help" {
				known = append(known, strings.TrimPrefix(variableOf(f.Name), variablePrefix))
			}
		})
	}
	return known
}

// injectedVariable matches what Kubernetes defines for a service named syncsh or syncsh-*.
var injectedVariable = regexp.MustCompile(`_SERVICE_(HOST|PORT)(_|$)|_PORT$|_PORT_\d+_`)

// synonyms maps the names that other tools use for a variable to the corresponding one here.
var synonyms = map[string]string{
	"HOST": "CONNECT", "SERVER": "CONNECT", "SERVERS": "CONNECT", "ENDPOINT": "CONNECT", "ENDPOINTS": "CONNECT", "URL": "CONNECT",
	"USER": "CONNECT", "USERNAME": "CONNECT", "PASSWORD": "CONNECT", "SECRET": "CONNECT", "TOKEN": "CONNECT",
	"PEERS": "JOIN", "SEEDS": "JOIN", "LISTEN": "ADDR", "BIND": "ADDR", "DIR": "DATA", "RETENTION": "HISTORY",
}

// misspeltVariables returns a warning for each unknown SYNCSH_* variable that resembles a
// known one or names a setting. Other variables may belong to the platform or to the user's own programs.
func misspeltVariables(root *cobra.Command, environment []string) (warnings []string) {
	for _, entry := range environment {
		name, value, _ := strings.Cut(entry, "=")
		upper := strings.ToUpper(name)
		rest, ours := strings.CutPrefix(upper, variablePrefix)
		if !ours || value == "" || injectedVariable.MatchString(upper) {
			continue
		}
		known := knownVariables(root)
		if slices.Contains(known, rest) && (name == upper || os.Getenv(upper) == value) { // Windows ignores case
			continue
		}
		var meant string
		if setting := strings.ToLower(rest); isSetting(setting) {
			meant = "the command 'syncsh settings " + setting + " VALUE'"
		} else if synonym := synonyms[rest]; synonym != "" {
			meant = variablePrefix + synonym
		} else if names := resembled(rest, known); len(names) > 0 {
			meant = variablePrefix + strings.Join(names, " or "+variablePrefix)
		} else {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the environment variable %s is unknown and ignored; did you mean %s?", name, meant))
	}
	return warnings
}

// isSetting reports whether a cluster has a setting of this name.
func isSetting(name string) bool {
	settings := luafsm.NewCurrent(luafsm.Options{}).Setup().Settings()
	return slices.ContainsFunc(settings, func(s command.SettingInfo) bool { return s.Name == name })
}

// resembled returns the known names that name may have been meant as. That is one with
// nearly the same spelling, or else all that start with the same word, as BACKUP_TO does for
// BACKUP_DIR, or whose start is the end of name, as NAME is for NODE_NAME and KEY_FILE for CLUSTER_KEY.
func resembled(name string, known []string) (meant []string) {
	if closest, edits := api.Closest(name, known); closest != "" && edits <= max(len(closest)/4, 1) {
		return []string{closest}
	}
	word, _, _ := strings.Cut(name, "_")
	for _, k := range known {
		first, _, _ := strings.Cut(k, "_")
		if strings.HasPrefix(word, first) || strings.HasSuffix(name, "_"+k) || strings.HasSuffix(name, "_"+first) {
			meant = append(meant, k)
		}
	}
	return meant
}

// unreadVariables returns a warning for each variable that is named after one of cmd's flags,
// although no command reads it. SYNCSH_AS would otherwise pass for --as.
func unreadVariables(cmd *cobra.Command) (warnings []string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		variable := variableOf(f.Name)
		if os.Getenv(variable) == "" || f.Changed || f.Name == "version" || injectedVariable.MatchString(variable) {
			return
		}
		if !slices.Contains(knownVariables(cmd.Root()), strings.TrimPrefix(variable, variablePrefix)) {
			warnings = append(warnings, fmt.Sprintf("the environment variable %s is ignored; pass --%s", variable, f.Name))
		}
	})
	return warnings
}

// emptyVariables returns a warning for each of a node's variables that is set but empty, as
// SYNCSH_BACKUP_TO=$UNSET leaves it. For other commands, an empty value is the usual way to
// override an exported variable, such as a node's SYNCSH_KEY_FILE.
func emptyVariables(cmd *cobra.Command) (warnings []string) {
	if cmd.Name() != "node" {
		return nil
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		variable := variableOf(f.Name)
		if value, set := os.LookupEnv(variable); set && value == "" && !f.Changed {
			warnings = append(warnings, fmt.Sprintf("the environment variable %s has no effect with an empty value", variable))
		}
	})
	return warnings
}
